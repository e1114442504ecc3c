import type { User } from "../../core/execution/acl/index.ts";
import type { Visitor } from "../../core/service/console/index.ts";

export interface ConsoleRequest extends Visitor {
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

/** How the connection of a WebSocket begins. See the fields of `Client` and `ClientSocket`. */
export interface Admitted {
  readonly user: User;
  readonly needsPassword: boolean;
  readonly isRemote: boolean;
}

/** Makes the console's decisions. */
export interface ConsoleService {
  /** Decides on a request for the page or one of its files. */
  admitToFiles(request: ConsoleRequest): Refused | undefined;
  /** Decides on a WebSocket. */
  admitToCommands(request: ConsoleRequest): Refused | Admitted;
  /** Answers a request for `/console/api/ROUTE` with a JSON value, or with `Refused`. */
  answer(request: ConsoleRequest, route: string, query: URLSearchParams): Promise<unknown>;
  /** Reports an unexpected failure. */
  onError(error: unknown): void;
}
