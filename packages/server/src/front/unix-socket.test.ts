import { once } from "node:events";
import {
  existsSync,
  linkSync,
  lstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { listenOnPath } from "./unix-socket.ts";

function newPath(): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-unix-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, "socket");
}

async function serve(path: string, greeting: string, mode = 0o600): Promise<Server> {
  const server = createServer((socket) => socket.on("error", () => socket.destroy()).end(greeting));
  onTestFinished(() => void server.close());
  await listenOnPath(server, path, mode);
  return server;
}

const greetingAt = async (path: string): Promise<string> => String((await once(connect(path), "data"))[0]);

/** A second name outlives the server, like the file of a killed process. */
async function leaveStaleSocket(path: string): Promise<void> {
  const server = await serve(`${path}.first`, "dead");
  linkSync(`${path}.first`, path);
  await once(server.close(), "close");
}

test.each([0o600, 0o666])("the socket has the permissions %i, and is removed with its server", async (mode) => {
  const path = newPath();
  const server = await serve(path, "hello", mode);
  expect(lstatSync(path).mode & 0o777).toBe(mode);
  expect(await greetingAt(path)).toBe("hello");
  server.close();
  expect(existsSync(path)).toBe(false);
});

test("a stale socket is replaced", async () => {
  const path = newPath();
  await leaveStaleSocket(path);
  expect(lstatSync(path).isSocket()).toBe(true);
  await serve(path, "new");
  expect(await greetingAt(path)).toBe("new");
});

test("a live socket is left alone", async () => {
  const path = newPath();
  await serve(path, "first");
  await expect(serve(path, "second")).rejects.toThrow(`SHERD_ADDRESS_IN_USE: Another process listens on ${path}.`);
  expect(await greetingAt(path)).toBe("first");
});

test("neither a file nor a link to a stale socket is removed", async () => {
  const [file, link] = [newPath(), newPath()];
  writeFileSync(file, "precious");
  await leaveStaleSocket(`${link}.target`);
  symlinkSync(`${link}.target`, link);
  for (const path of [file, link]) await expect(serve(path, "")).rejects.toThrow(`${path} exists and is not a socket.`);
  expect(readFileSync(file, "utf8")).toBe("precious");
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
});

test("a missing directory and a long path are named as such", async () => {
  await expect(serve(join(newPath(), "below"), "")).rejects.toThrow("no such file or directory");
  await expect(serve(newPath() + "x".repeat(100), "")).rejects.toThrow(/has more than 10[37] bytes/);
});
