import { once } from "node:events";
import { Client, credentials, type MethodDefinition, type ServiceDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { ROOT } from "../pages/files.ts";
import { HOST } from "../redis/load.ts";

type Method = MethodDefinition<object, Buffer>;

const unchanged = (bytes: Buffer): Buffer => bytes;

/** A client of `sherd.v1.Store`. It does not decode replies, because only the node's time counts. */
export class StoreClient {
  readonly #service = loadSync(`${ROOT}packages/server/proto/sherd.proto`)["sherd.v1.Store"] as ServiceDefinition;
  readonly #client: Client;

  constructor(port: number) {
    const options = { "grpc.max_receive_message_length": -1, "grpc.enable_http_proxy": 0 };
    this.#client = new Client(`${HOST}:${port}`, credentials.createInsecure(), options);
  }

  call(method: string, request: object): Promise<void> {
    const { path, requestSerialize } = this.#service[method] as Method;
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(path, requestSerialize, unchanged, request, (error) =>
        error ? reject(error) : resolve(),
      );
    });
  }

  async scan(): Promise<void> {
    const { path, requestSerialize } = this.#service["Scan"] as Method;
    await once(this.#client.makeServerStreamRequest(path, requestSerialize, unchanged, {}).resume(), "end");
  }

  close(): void {
    this.#client.close();
  }
}
