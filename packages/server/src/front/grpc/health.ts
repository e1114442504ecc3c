import {
  type handleServerStreamingCall,
  type handleUnaryCall,
  type Server,
  type ServiceDefinition,
  status,
} from "@grpc/grpc-js";
import type { StatusModel } from "../../core/node/index.ts";
import type { Proto } from "./protos.ts";
import { Watchers } from "./watchers.ts";

interface HealthRequest {
  readonly service: string;
}
interface HealthResponse {
  readonly status: number;
}

/** The values of `grpc.health.v1.HealthCheckResponse.ServingStatus`. */
const SERVING: HealthResponse = { status: 1 };
const NOT_SERVING: HealthResponse = { status: 2 };
const SERVICE_UNKNOWN: HealthResponse = { status: 3 };

/**
 * Like `/readyz`, but `catching-up` counts only if it fails `/servingz`, because all nodes may have a learner at once.
 * A rebuild of indexes does not count, because the leaders answer the searches, and neither does a lag in applying.
 */
export function isHealthy({
  ready,
  problems,
  notServing,
}: Pick<StatusModel, "ready" | "problems" | "notServing">): boolean {
  const reasons = problems.filter(({ unready }) => unready);
  const areRoutine = reasons.every(({ kind }) => ["catching-up", "index-rebuilding", "apply-lag"].includes(kind));
  return ready || (reasons.length > 0 && areRoutine && notServing.length === 0);
}

/**
 * The service `grpc.health.v1`. The npm package is not used because it keeps every
 * name that was ever watched in memory, and its watch streams delay the node's shutdown.
 */
export class Health {
  readonly #ready: () => boolean;
  readonly #watchers: Watchers<HealthResponse> = new Watchers();
  #closed = false;

  /**
   * `names` are the services that report SERVING when the node is ready. `Check` also knows `sherd.member`, and
   * `sherd.member/ID` for each node of the cluster, so that a client can confirm an id without learning one.
   */
  constructor(
    server: Server,
    proto: Proto,
    names: Iterable<string>,
    ready: () => boolean,
    members: () => Iterable<string>,
  ) {
    this.#ready = ready;
    const known: ReadonlySet<string> = new Set(["", ...names]);
    const Check: handleUnaryCall<HealthRequest, HealthResponse> = (call, callback) => {
      const { service } = call.request;
      const isMember = (): boolean => [...members()].some((id) => service === `sherd.member/${id}`);
      if (known.has(service) || service === "sherd.member" || isMember()) callback(null, this.#status());
      else callback({ code: status.NOT_FOUND, details: "this node has no such service" });
    };
    const Watch: handleServerStreamingCall<HealthRequest, HealthResponse> = (stream) =>
      this.#watchers.add(stream, known.has(stream.request.service) ? () => this.#status() : () => SERVICE_UNKNOWN);
    server.addService(proto.services.get("grpc.health.v1.Health") as ServiceDefinition, { Check, Watch });
  }

  /** Sends NOT_SERVING to all watchers, and ends their streams. */
  close(): void {
    this.#closed = true;
    this.#watchers.close();
  }

  #status(): HealthResponse {
    return !this.#closed && this.#ready() ? SERVING : NOT_SERVING;
  }
}
