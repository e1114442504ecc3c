// Gives the chart's scripts access to the cluster that the variables SHERD_URL, SHERD_PASSWORD and SHERD_CLIENT_* name.
const { spawnSync } = require("node:child_process");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const { existsSync, readFileSync } = require("node:fs");
const net = require("node:net");
const { join } = require("node:path");
const tls = require("node:tls");

const RESP_PORT = 6379;
/** This is longer than an election, during which a command waits. */
const REPLY_MS_MAX = 20_000;
/** The list of an archive has up to 10,000 commands for each timeline. */
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024;

/** An election makes the outcome of one change unknown. More in a row mean that the cluster is not stable. */
const CHANGE_ATTEMPTS_MAX = 3;

/**
 * This user, who cannot log in, exists from the start of a restore until its success. The cluster thus knows of a failed
 * restore however the manifests are applied. A key would not do, because a restore needs an empty cluster.
 */
const RESTORE_MARKER = "sherd-restore-unfinished";
/** The interval at which a running archiver looks for the nodes and for that user. */
const ARCHIVER_POLL_MS = 1_000;

/** The cluster did not answer. */
class Unreachable extends Error {}

/** Runs `sherd` to its end, and returns its `status`, `stdout` and `stderr`. */
function sherd(args, env = {}) {
  const options = { encoding: "utf8", env: { ...process.env, ...env }, maxBuffer: OUTPUT_BYTES_MAX };
  const result = spawnSync("sherd", args, options);
  if (result.error !== undefined) throw result.error;
  return result;
}

/** Returns the report of a command with `--json`. Exit code 1 means "no", and has a report too. */
function report(args, env) {
  const { status, stdout, stderr } = sherd([...args, "--json"], env);
  if (status === 0 || (status === 1 && stdout !== "")) return JSON.parse(stdout);
  throw stderr.includes("SHERD_UNREACHABLE") ? new Unreachable(stderr) : new Error(stderr);
}

/** The volumes are mounted beside that of the scripts. */
const mounted = (path) => join(process.argv[1], "../..", path);

const readIfExists = (path) => (existsSync(path) ? readFileSync(path, "utf8") : undefined);

/** The form in which an ACL rule names a password. */
const hashOf = (password) => createHash("sha256").update(password).digest("hex");

/** A connection to the Service, for commands whose reply is not an array. It runs one command at a time. */
class Connection {
  #socket;
  #chunks;

  constructor() {
    const { SHERD_URL, SHERD_CLIENT_CA, SHERD_CLIENT_CERT, SHERD_CLIENT_KEY } = process.env;
    const [host, port = RESP_PORT] = SHERD_URL.split(",")[0].split(":");
    const address = { host, port: Number(port) };
    const [ca, cert, key] = [SHERD_CLIENT_CA, SHERD_CLIENT_CERT, SHERD_CLIENT_KEY].map((at) => at && readFileSync(at));
    this.#socket = ca ? tls.connect({ ...address, ca, cert, key }) : net.connect(address);
    this.#socket.setEncoding("latin1").setKeepAlive(true, REPLY_MS_MAX);
    this.#chunks = this.#socket[Symbol.asyncIterator]();
  }

  /** Returns the reply with its type byte, such as `+OK`. It throws `Unreachable` if none arrives. */
  async call(...words) {
    const timer = setTimeout(() => this.#socket.destroy(new Error("no reply")), REPLY_MS_MAX);
    try {
      if (this.#socket.connecting) await once(this.#socket, "connect");
      const strings = words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`);
      this.#socket.write(`*${words.length}\r\n${strings.join("")}`);
      let reply = "";
      while (!isComplete(reply)) {
        const { value, done } = await this.#chunks.next();
        if (done) throw new Error("the connection was closed");
        reply += value;
      }
      return reply.trimEnd();
    } catch (error) {
      throw new Unreachable(`The cluster does not answer: ${error.message}.`);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Like `call`, but it throws if the reply is an error. */
  async must(...words) {
    const reply = await this.call(...words);
    if (reply.startsWith("-")) throw new Error(`${words[0]} failed: ${reply.slice(1)}`);
    return reply;
  }

  /** Runs a command that must be idempotent, because an unknown outcome repeats it. */
  async change(...words) {
    for (let attempt = 1; ; attempt++) {
      const reply = await this.call(...words);
      if (!reply.startsWith("-")) return;
      if (!reply.startsWith("-INDETERMINATE") || attempt === CHANGE_ATTEMPTS_MAX) {
        throw new Error(`${words[0]} ${words[1]} has failed, and can be repeated: ${reply.slice(1)}`);
      }
    }
  }

  /** Applies ACL rules to the default user. */
  changeUser(...rules) {
    return this.change("ACL", "SETUSER", "default", ...rules);
  }

  /** If this returns true, the connection must be closed, because the rest of the reply may be unread. */
  async hasUnfinishedRestore() {
    const reply = await this.call("ACL", "GETUSER", RESTORE_MARKER);
    if (/^\*\d/.test(reply)) return true;
    // A default user without access to ACL cannot have begun a restore.
    if (/^([$*]-1|-NOPERM)/.test(reply)) return false;
    throw new Unreachable(`The cluster cannot tell whether a restore is unfinished: ${reply.slice(1)}`);
  }

  async hasBeenBackedUp() {
    return (await this.must("SHERD.LASTBACKUP")) !== "$-1";
  }

  /** Signs in as the default user, and returns whether the password is right. */
  async signIn(password) {
    const reply = await this.call("AUTH", "default", password);
    if (reply === "+OK" || reply.startsWith("-WRONGPASS")) return reply === "+OK";
    throw new Unreachable(`The cluster cannot check a password: ${reply.slice(1)}`);
  }

  /** Once a cluster has stored users, its nodes ignore the password in their settings. */
  async hasStoredUsers() {
    return /^users_version:[1-9]/m.test(await this.must("INFO", "sherd"));
  }

  async hasKeys() {
    return /^db\d+:keys=[1-9]/m.test(await this.must("INFO", "keyspace"));
  }

  close() {
    this.#socket.destroy();
  }
}

function isComplete(reply) {
  const lineEnd = reply.indexOf("\r\n");
  const length = reply.startsWith("$") ? Number.parseInt(reply.slice(1), 10) : -1;
  return lineEnd >= 0 && (length < 0 || reply.length >= lineEnd + length + 4);
}

/** Runs a script, which fails with the message of the error that it throws. */
function main(body) {
  // The first process of a container ignores a signal that has no handler.
  process.on("SIGTERM", () => process.exit(1));
  body().catch((error) => {
    console.error(error.message);
    process.exit(1);
  });
}

module.exports = {
  ARCHIVER_POLL_MS,
  Connection,
  hashOf,
  main,
  mounted,
  RESTORE_MARKER,
  readIfExists,
  report,
  sherd,
  Unreachable,
};
