import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "@sherd/testkit";

const HOST = "127.0.0.1";
const MEMBERS = 3;
const START_MS_MAX = 30_000;
const POLL_MS = 100;
/** A gRPC message follows a flag byte and its length. */
const PREFIX_BYTES = 5;

/** Encodes a request whose fields 1, 2, ... are byte strings of less than 128 bytes. */
function encodeRequest(fields: readonly string[]): Buffer {
  const encoded = fields.map((field, at) => String.fromCharCode(((at + 1) << 3) | 2, field.length) + field).join("");
  const message = Buffer.alloc(PREFIX_BYTES + encoded.length);
  message.writeUInt32BE(encoded.length, 1);
  message.write(encoded, PREFIX_BYTES, "latin1");
  return message;
}

/**
 * A client of etcd's gRPC API that multiplexes its calls over one connection. It uses HTTP/2 directly, because a gRPC
 * library would take more of the host's CPU than etcd does.
 */
export class EtcdClient {
  readonly #session: ClientHttp2Session;

  constructor(port: number) {
    this.#session = connect(`http://${HOST}:${port}`);
    // The calls in flight fail with the same error.
    this.#session.on("error", () => undefined);
  }

  async put(key: string, value: string): Promise<void> {
    await this.#call("Put", encodeRequest([key, value]));
  }

  /** A linearizable read. It fails unless the key has this value. */
  async get(key: string, value: string): Promise<void> {
    const reply = await this.#call("Range", encodeRequest([key]));
    if (!reply.includes(value)) throw new Error(`etcd does not have the key ${key}`);
  }

  #call(method: string, request: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const path = `/etcdserverpb.KV/${method}`;
      const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
      const stream = this.#session.request(headers);
      const chunks: Buffer[] = [];
      let status: unknown;
      stream.on("data", (chunk: Buffer) => chunks.push(chunk));
      stream.on("trailers", (trailers) => {
        status = trailers["grpc-status"];
      });
      stream.on("error", reject);
      stream.on("close", () => {
        if (status === "0") resolve(Buffer.concat(chunks));
        else reject(new Error(`etcd's ${method} failed with status ${String(status)}`));
      });
      stream.end(request);
    });
  }

  close(): void {
    this.#session.destroy();
  }
}

/** Three etcd members on this host, with etcd's default settings. */
export class EtcdCluster {
  readonly ports: readonly number[];
  readonly #peerUrls: readonly string[];
  readonly #data: string;
  readonly #members: ChildProcess[];

  private constructor(data: string, ports: readonly number[], peerPorts: readonly number[]) {
    this.#data = data;
    this.ports = ports;
    this.#peerUrls = peerPorts.map((port) => `http://${HOST}:${port}`);
    this.#members = ports.map((_, member) => this.#spawn(member));
  }

  static async start(data: string): Promise<EtcdCluster> {
    const cluster = new EtcdCluster(data, await freePorts(MEMBERS), await freePorts(MEMBERS));
    try {
      await cluster.leader();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  #spawn(member: number): ChildProcess {
    const clientUrl = `http://${HOST}:${this.ports[member]}`;
    const options = {
      name: `member-${member}`,
      "data-dir": join(this.#data, String(member)),
      "listen-client-urls": clientUrl,
      "advertise-client-urls": clientUrl,
      "listen-peer-urls": this.#peerUrls[member],
      "initial-advertise-peer-urls": this.#peerUrls[member],
      "initial-cluster": this.#peerUrls.map((url, at) => `member-${at}=${url}`).join(","),
    };
    const args = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    return spawn("etcd", args, { stdio: "ignore" });
  }

  /** Waits until all members know a leader, and returns its position in `ports`. */
  async leader(): Promise<number> {
    const endMs = performance.now() + START_MS_MAX;
    for (;;) {
      const pages = await Promise.all(this.ports.map(metricsOf));
      const leader = pages.findIndex((page) => page.includes("\netcd_server_is_leader 1"));
      if (leader >= 0 && pages.every((page) => page.includes("\netcd_server_has_leader 1"))) return leader;
      if (performance.now() >= endMs) throw new Error(`etcd has no leader after ${START_MS_MAX} ms`);
      await delay(POLL_MS);
    }
  }

  processIds(): number[] {
    return this.#members.map(({ pid }) => pid as number);
  }

  async kill(member: number): Promise<void> {
    const child = this.#members[member] as ChildProcess;
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL");
    await once(child, "exit");
  }

  async restart(member: number): Promise<void> {
    this.#members[member] = this.#spawn(member);
    await this.leader();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#members.map((_, member) => this.kill(member)));
  }
}

/** Returns an empty page while the member does not listen yet. */
const metricsOf = (port: number): Promise<string> =>
  fetch(`http://${HOST}:${port}/metrics`, { signal: AbortSignal.timeout(START_MS_MAX) }).then(
    (response) => response.text(),
    () => "",
  );
