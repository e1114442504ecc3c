import { isUtf8 } from "node:buffer";
import type { Readable } from "node:stream";
import type { Command } from "commander";
import { REQUEST_LIMITS, SherdError, utf8Bytes } from "../core/base/index.ts";
import { type KeyValueTarget, openTarget, replyOf, type TargetReply } from "../remote/index.ts";
import { describeBytes, sentence } from "../remote/types.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { type Effect, resolveCluster } from "./admin/address.ts";
import { addJsonOption, printReport, type ReportOptions } from "./admin/report.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";

type Options = ConnectionOptions & ReportOptions;

const addOptions = (command: Command): Command => addJsonOption(addConnectionOptions(command, "resp-or-grpc"));

export function register(program: Command): void {
  addOptions(program.command("get"))
    .description("print the value of a key, byte for byte; exits with 1 if the key does not exist")
    .argument("<key>")
    .action((key: string, options: Options) =>
      runSubcommand(() => withTarget(options, "reads", (target) => get(target, key, options))),
    );
  addOptions(program.command("put").alias("set"))
    .description("set the value of a key; returns once a majority of replicas has it on disk")
    .argument("<key>")
    .argument("<value>", "the value, or - to read it from standard input")
    .action((key: string, value: string, options: Options) =>
      runSubcommand(async () => {
        const bytes = value === "-" ? await readValue(process.stdin) : utf8Bytes(value);
        return withTarget(options, "changes", (target) => put(target, key, bytes, options));
      }),
    );
  addOptions(program.command("delete").alias("del"))
    .description("delete a key; succeeds even if the key does not exist")
    .argument("<key>")
    .action((key: string, options: Options) =>
      runSubcommand(() => withTarget(options, "changes", (target) => remove(target, key, options))),
    );
}

async function withTarget(
  options: Options,
  effect: Effect,
  body: (target: KeyValueTarget) => Promise<ExitCode>,
): Promise<ExitCode> {
  const address = await resolveCluster(options, effect).target();
  const target = await openTarget(address, (text) => process.stderr.write(`warning: ${text}\n`));
  try {
    return await body(target);
  } finally {
    target.close();
  }
}

/** JSON can need six characters for a byte, and a JavaScript string holds fewer than 2^29 characters. */
const JSON_TEXT_BYTES_MAX = 64 * 1024 * 1024;

async function get(target: KeyValueTarget, key: string, options: ReportOptions): Promise<ExitCode> {
  const reply = await replyOf((done) => target.get(utf8Bytes(key), done));
  if (reply.type === "missing") {
    printReport(options, { key, exists: false });
    return EXIT.no;
  }
  if (reply.type !== "value") throw failed("get", key, reply, adviceForRead(reply));
  if (options.json === true) {
    const encoding = isUtf8(reply.bytes) && reply.bytes.length <= JSON_TEXT_BYTES_MAX ? "utf8" : "base64";
    printReport(options, { key, exists: true, encoding, value: Buffer.from(reply.bytes).toString(encoding) });
    return EXIT.ok;
  }
  await write(reply.bytes);
  // A newline separates the value from the prompt on a terminal. A pipe or file gets exactly the value.
  if (process.stdout.isTTY) await write(utf8Bytes("\n"));
  return EXIT.ok;
}

async function put(target: KeyValueTarget, key: string, value: Uint8Array, options: ReportOptions): Promise<ExitCode> {
  const reply = await replyOf((done) => target.put(utf8Bytes(key), value, done));
  if (reply.type !== "stored") throw failed("put", key, reply);
  printReport(options, { key, bytes: value.length });
  return EXIT.ok;
}

async function remove(target: KeyValueTarget, key: string, options: ReportOptions): Promise<ExitCode> {
  const reply = await replyOf((done) => target.delete(utf8Bytes(key), done));
  if (reply.type !== "deleted") throw failed("delete", key, reply);
  printReport(options, { key, existed: reply.existed });
  return EXIT.ok;
}

/** Replaces the default advice of SHERD_OPERATION_FAILED, which is about writes. */
function adviceForRead(reply: TargetReply): string {
  return reply.type === "failed" && reply.kind === "WRONGTYPE"
    ? "`sherd get` reads only strings. Read other types with a Redis client, such as redis-cli."
    : "Nothing was changed.";
}

function failed(action: string, key: string, reply: TargetReply, advice?: string): SherdError {
  const text = reply.type === "failed" ? reply.text : `the reply was "${reply.type}"`;
  const detail = `${action} of ${describeBytes(utf8Bytes(key))}: ${sentence(text)}`;
  return new SherdError("SHERD_OPERATION_FAILED", detail, { advice });
}

/** Reads a binary value from the stream. Throws as soon as the value is longer than a node accepts. */
export async function readValue(input: Readable): Promise<Uint8Array> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of input) {
    const bytes = part as Buffer;
    length += bytes.length;
    if (length > REQUEST_LIMITS.argumentBytesMax) {
      throw new SherdError(
        "SHERD_CONFIG_INVALID",
        `The value on standard input is longer than ${REQUEST_LIMITS.argumentBytesMax} bytes.`,
      );
    }
    parts.push(bytes);
  }
  return Buffer.concat(parts, length);
}

/** Resolves once the bytes have been written, so the process can exit right afterwards. */
function write(bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}
