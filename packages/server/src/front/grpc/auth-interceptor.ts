import { ServerInterceptingCall, type ServerInterceptor, type ServiceDefinition, status } from "@grpc/grpc-js";
import type { NodeApi } from "../../core/node/index.ts";
import { authRefusalOf } from "../credentials.ts";
import type { AuthFailureLimit } from "./auth-failure-limit.ts";
import { authFailureStatus } from "./auth-failure-status.ts";
import type { CallOptions } from "./calls.ts";
import { UNAUTHENTICATED_WAITING_MAX } from "./limits.ts";
import type { PartialRequests } from "./partial-requests.ts";
import { retireOldConnection } from "./stream-ids.ts";
import { limitUnauthenticatedCall } from "./unauthenticated-services.ts";

/**
 * The memory budgets for partially received requests. `store` is for the data services. `open` is for health and
 * reflection, which need no password, so that unauthenticated clients cannot use up the budget of the data services.
 */
export interface PartialRequestBudgets {
  readonly store: PartialRequests;
  readonly open: PartialRequests;
}

/** Maps the path of each method to its name in logs and metrics (`FinishedCall`). */
export function methodsOf(services: Iterable<ServiceDefinition>): ReadonlyMap<string, string> {
  const paths = [...services].flatMap((service) => Object.values(service).map(({ path }) => path));
  return new Map(paths.map((path) => [path, path.replace(/^\/(KVStore\/)?/, "")]));
}

/**
 * Returns an interceptor that rejects unauthenticated calls of `methods` before their messages are read. Otherwise any
 * client could fill the memory with large messages that never complete. ACL rules are checked later, when the message
 * has arrived. A call without a password waits while the node is loading the ACL users.
 */
export function authInterceptor(
  node: NodeApi,
  { access, onCall }: CallOptions,
  methods: ReadonlyMap<string, string>,
  authFailures: AuthFailureLimit,
  partials: PartialRequestBudgets,
): ServerInterceptor {
  let waiting = 0;
  return (called, call) => {
    const { path } = called;
    const method = methods.get(path);
    (method === undefined ? partials.open : partials.store).watch(call);
    retireOldConnection(call);
    if (method === undefined) return limitUnauthenticatedCall(called, call);
    if (access === undefined) return new ServerInterceptingCall(call);
    return new ServerInterceptingCall(call, {
      start: (begin) =>
        begin({
          onReceiveMetadata(metadata, next) {
            const authorization = metadata.get("authorization")[0]?.toString();
            const requester = { authorization, address: call.getPeer(), protocol: "gRPC" };
            const decide = (): void => {
              const refusal = authRefusalOf(node, access, requester);
              if (authorization !== undefined) {
                if (refusal === undefined) authFailures.succeeded(requester.address);
                else authFailures.failed(requester.address);
              }
              if (refusal === undefined) {
                next(metadata);
                return;
              }
              // A stream that is never read would never close.
              call.startRead();
              const ended = authFailureStatus(refusal, authorization);
              call.sendStatus(ended);
              onCall?.({ method, keyBytes: 0, result: status[ended.code], ms: 0 });
            };
            if (!access.isAwaitingUsers || authorization !== undefined || waiting >= UNAUTHENTICATED_WAITING_MAX) {
              decide();
              return;
            }
            waiting += 1;
            access.afterAwaitingUsers(() => {
              waiting -= 1;
              decide();
            });
          },
        }),
    });
  };
}
