import { Metadata, type ServiceDefinition, status } from "@grpc/grpc-js";
import { fromJSON } from "@grpc/proto-loader";
import type { ErrorReply } from "../../../core/execution/commands/index.ts";
import { SESSION_ERROR } from "../../../core/execution/state-machine/index.ts";
import type { Refusal } from "../calls.ts";

/** The failure of a call, or of an operation in a batch. */
export interface Failure extends Refusal {
  /** The first word of the RESP error. It is empty if the gRPC status is the only information. */
  readonly reason: string;
}

/** Maps the first word of a RESP error to a gRPC status. */
const CODES: ReadonlyMap<string, status> = new Map([
  ["CLUSTERDOWN", status.UNAVAILABLE],
  ["TRYAGAIN", status.UNAVAILABLE],
  ["LOADING", status.UNAVAILABLE],
  // SESSIONACKED does not get this status, although its write may have taken effect. Clients retry a numbered write for
  // as long as they get UNKNOWN, and every retry would get SESSIONACKED again.
  ["INDETERMINATE", status.UNKNOWN],
  ["TIMEOUT", status.DEADLINE_EXCEEDED],
  ["READONLY", status.FAILED_PRECONDITION],
  ["MISCONF", status.RESOURCE_EXHAUSTED],
  ["OOM", status.RESOURCE_EXHAUSTED],
  ["SESSIONLIMIT", status.RESOURCE_EXHAUSTED],
  [SESSION_ERROR.full, status.RESOURCE_EXHAUSTED],
  [SESSION_ERROR.unknown, status.FAILED_PRECONDITION],
]);

/** `isValid` is true if the command could have succeeded on other data. */
export function failureOf({ kind, text }: ErrorReply, isValid: boolean): Failure {
  const code = CODES.get(kind) ?? (isValid ? status.FAILED_PRECONDITION : status.INVALID_ARGUMENT);
  return { code, reason: kind, details: kind === "ERR" ? text : `${kind} ${text}` };
}

/** The schema of `google.rpc.Status` with an `ErrorInfo`, which is where gRPC libraries look for error details. */
const DETAILS: Parameters<typeof fromJSON>[0] = {
  nested: {
    Details: { methods: { Get: { requestType: "Status", responseType: "ErrorInfo", comment: "" } } },
    Status: {
      fields: {
        code: { type: "int32", id: 1 },
        message: { type: "string", id: 2 },
        details: { rule: "repeated", type: "Any", id: 3 },
      },
    },
    Any: { fields: { type_url: { type: "string", id: 1 }, value: { type: "bytes", id: 2 } } },
    ErrorInfo: { fields: { reason: { type: "string", id: 1 }, domain: { type: "string", id: 2 } } },
  },
};
const { requestSerialize: encodeStatus, responseSerialize: encodeInfo } = (
  fromJSON(DETAILS, { keepCase: true })["Details"] as ServiceDefinition
)["Get"] as ServiceDefinition[string];

/** Builds the error object from which grpc-js derives the status of a call. */
export function errorOf({ code, details, reason }: Failure): Error & Refusal {
  const metadata = new Metadata();
  if (reason !== "") {
    const info = {
      type_url: "type.googleapis.com/google.rpc.ErrorInfo",
      value: encodeInfo({ reason, domain: "sherd" }),
    };
    metadata.set("grpc-status-details-bin", encodeStatus({ code, message: details, details: [info] }));
  }
  return Object.assign(new Error(details), { code, details, metadata });
}
