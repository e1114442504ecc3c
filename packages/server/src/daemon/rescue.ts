import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { REQUEST_MS_MAX, SherdError, utf8Bytes } from "../core/base/index.ts";
import { changeRules, DEFAULT_USER_RULES } from "../core/execution/acl/index.ts";
import { OK, type Reply } from "../core/execution/commands/index.ts";
import type { NodeApi } from "../core/node/index.ts";
import type { NodeAddresses, UserInfo } from "../core/replication/cluster/index.ts";
import { platformSecrets } from "../platform/secrets.ts";
import { usingDirectory } from "./data-directory.ts";
import { writeFileDurably } from "./durable-file.ts";
import { dataPaths, notDataDirectory } from "./identity.ts";

/**
 * The user that restores access when all administrator passwords are lost.
 *
 * Write access to a node's data directory already gives full control over the data, so a file there may request a user
 * with all permissions. The running node adds that user to the cluster map, like ACL SETUSER, and deletes the file.
 * Other users are unchanged, and authentication stays required.
 */
export const RESCUE_USER = "rescue";

/** The request file contains the SHA-256 hash of the password. */
const REQUEST = /^[0-9a-f]{64}$/;
const POLL_MS = 100;
/** A change of users takes at most REQUEST_MS_MAX, and the node polls for the file once a second. */
const RESCUE_MS_MAX: number = REQUEST_MS_MAX + 5_000;

/** Polls for a rescue request on behalf of a running node. */
export class RescueWatch {
  readonly #path: string;
  readonly #node: Pick<NodeApi, "changeUsers" | "recordEvent" | "warnRateLimited">;
  #polling = false;

  constructor(dataDirectory: string, node: Pick<NodeApi, "changeUsers" | "recordEvent" | "warnRateLimited">) {
    this.#path = dataPaths(dataDirectory).rescue;
    this.#node = node;
  }

  /** Handles the request file, if there is one. Problems are logged, and the next poll tries again. */
  async poll(): Promise<void> {
    if (this.#polling) return;
    this.#polling = true;
    try {
      await this.#take();
    } catch (error) {
      this.#warn(`${this.#path} cannot be used: ${(error as Error).message}`);
    } finally {
      this.#polling = false;
    }
  }

  async #take(): Promise<void> {
    const hash = await readIfThere(this.#path);
    if (hash === undefined) return;
    if (!REQUEST.test(hash)) return this.#warn(`${this.#path} was not written by \`sherd acl rescue\``);
    const user = { name: RESCUE_USER, rules: rulesOf(hash) };
    const change = (users: readonly UserInfo[]): UserInfo[] => [
      ...users.filter(({ name }) => name !== RESCUE_USER),
      user,
    ];
    const reply = await new Promise<Reply>((resolve) => this.#node.changeUsers(change, resolve));
    if (reply !== OK) return this.#warn(`user ${RESCUE_USER} could not be created: ${textOf(reply)}`);
    this.#node.recordEvent({ kind: "users", text: `sherd acl rescue has created the user ${RESCUE_USER}` });
    await rm(this.#path, { force: true });
    this.#warn(`\`sherd acl rescue\` created the user ${RESCUE_USER} with all permissions: delete it after use`);
  }

  #warn(message: string): void {
    this.#node.warnRateLimited(message, message, {});
  }
}

export interface Rescued {
  readonly password: string;
  /** The node's addresses, from its `run.json`. */
  readonly addresses: NodeAddresses;
}

/**
 * Asks the running node of this directory to create the rescue user, and returns the user's new password. Throws
 * SHERD_CONFIG_INVALID if the directory is not a data directory. Throws SHERD_OPERATION_FAILED on a timeout, after it
 * has deleted the request file.
 */
export async function requestRescue(dataDirectory: string, withinMs: number = RESCUE_MS_MAX): Promise<Rescued> {
  const { identity, runFile, rescue: path } = dataPaths(dataDirectory);
  return usingDirectory(dataDirectory, async () => {
    if (!existsSync(identity)) throw notDataDirectory(dataDirectory);
    const password = randomBytes(32).toString("hex");
    writeFileDurably(path, platformSecrets.sha256Hex(utf8Bytes(password)));
    const untilMs = performance.now() + withinMs;
    while (existsSync(path)) {
      if (performance.now() >= untilMs) {
        await rm(path, { force: true });
        const detail = `The node of ${dataDirectory} did not create the user within ${withinMs / 1_000} s. The node and a majority of the cluster must be running. See the node's log for details.`;
        throw new SherdError("SHERD_OPERATION_FAILED", detail);
      }
      await sleep(POLL_MS);
    }
    const { addresses } = JSON.parse(readFileSync(runFile, "utf8")) as Pick<Rescued, "addresses">;
    return { password, addresses };
  });
}

async function readIfThere(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, "latin1");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

function rulesOf(hash: string): string {
  const changed = changeRules(DEFAULT_USER_RULES, ["resetpass", `#${hash}`]);
  if ("problem" in changed) throw new Error(changed.problem);
  return changed.rules;
}

const textOf = (reply: Reply): string => (reply.type === "error" ? `${reply.kind} ${reply.text}` : reply.type);
