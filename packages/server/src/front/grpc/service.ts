import type { ServiceDefinition } from "@grpc/grpc-js";
import { fromJSON } from "@grpc/proto-loader";

/**
 * The schema of `proto/kvstore.proto`, with its strings declared as bytes. The wire format is the same. This way values
 * are returned byte for byte, and invalid UTF-8 is rejected instead of being replaced silently. A test compares the two
 * schemas.
 */
const KVSTORE: Parameters<typeof fromJSON>[0] = {
  nested: {
    KVStore: {
      methods: {
        Get: { requestType: "String", responseType: "ValueReturn", comment: "" },
        Put: { requestType: "KeyValuePair", responseType: "Status", comment: "" },
        Delete: { requestType: "String", responseType: "Status", comment: "" },
      },
    },
    String: { fields: { Data: { type: "bytes", id: 1 } } },
    KeyValuePair: { fields: { Key: { type: "bytes", id: 1 }, Value: { type: "bytes", id: 2 } } },
    ValueReturn: {
      fields: { Success: { type: "bool", id: 1 }, Exists: { type: "bool", id: 2 }, Data: { type: "bytes", id: 3 } },
    },
    Status: { fields: { Success: { type: "bool", id: 1 }, Error: { type: "bytes", id: 2 } } },
  },
};

export interface KeyMessage {
  readonly Data: Uint8Array;
}

export interface KeyValueMessage {
  readonly Key: Uint8Array;
  readonly Value: Uint8Array;
}

export interface ValueMessage {
  readonly Success: boolean;
  readonly Exists: boolean;
  readonly Data: Uint8Array;
}

export interface StatusMessage {
  readonly Success: boolean;
  readonly Error: Uint8Array;
}

export const kvStoreService: ServiceDefinition = fromJSON(KVSTORE, { keepCase: true, defaults: true })[
  "KVStore"
] as ServiceDefinition;
