import type { User } from "../../core/execution/acl/index.ts";
import type { Visitor } from "../../core/service/console/index.ts";

export interface ConsoleRequest extends Visitor {
  /** The key that the request is about, in base64. It is not in the URL, which proxies log. */
  readonly key?: string | undefined;
  readonly port: number;
  /** The credentials, in the form of a basic `Authorization` header. Undefined means the default user. */
  readonly authorization: string | undefined;
}

/** The reason why a request is not served. `text` is shown to the user. */
export class Refused {
  readonly status: 400 | 401 | 403 | 404 | 500 | 503;
  readonly text: string;

  constructor(status: Refused["status"], text: string) {
    this.status = status;
    this.text = text;
  }
}

/** The initial state of a WebSocket's connection. `Client` and `ClientSocket` explain the fields. */
export interface Admitted {
  readonly user: User;
  readonly passwordHash: string | undefined;
  readonly needsPassword: boolean;
  readonly isRemote: boolean;
}

/** Decides who may use the console, and answers its JSON routes. `daemon/console` implements it. */
export interface ConsoleService {
  /** Checks a request for one of the console's static files. */
  admitToFiles(request: ConsoleRequest): Refused | undefined;
  /** Checks a request to open a WebSocket, over which the browser then sends commands. */
  admitToCommands(request: ConsoleRequest): Refused | Admitted;
  /** Answers a request for `/console/api/ROUTE` with a JSON value, or with `Refused`. */
  answer(request: ConsoleRequest, route: string, query: URLSearchParams): Promise<unknown>;
  /** Reports an unexpected failure. */
  onError(error: unknown): void;
}
