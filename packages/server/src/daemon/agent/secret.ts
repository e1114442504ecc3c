/**
 * The authentication of requests to a host agent without TLS. The client fetches a challenge, checks the agent's proof
 * in it, and signs its request. The agent signs its reply. The secret itself is never sent.
 */
import { createHmac, randomBytes } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { basename, resolve } from "node:path";
import { z } from "zod";
import { SherdError } from "../../core/base/index.ts";
import { constantTimeEqual } from "../../core/execution/acl/index.ts";
import { MACHINE_SECRET_VARIABLE } from "../client-variables.ts";
import { writePrivateFile } from "../durable-file.ts";

export const CHALLENGE_PATH = "/challenge";
export const CHALLENGE_HEADER = "sherd-challenge";
export const PROOF_HEADER = "sherd-proof";
/** No cluster's directory can have this name. */
const SECRET_FILE = ".secret";
const SECRET_CHARACTERS_MIN = 32;
const SECRET_CHARACTERS = 64;
/** The challenges that wait for their request. The oldest is forgotten, and its request refused. */
const CHALLENGES_MAX = 4_096;

export const newNonce = (): string => randomBytes(SECRET_CHARACTERS / 2).toString("hex");

const nonceSchema = z.string().regex(/^[0-9a-f]{64}$/);
export const challengeRequestSchema: z.ZodType<{ readonly nonce: string }> = z.object({ nonce: nonceSchema });

export interface ChallengeReply {
  readonly challenge: string;
  readonly proof: string;
  /** The file with the secret, unless the agent has it from its environment. */
  readonly file?: string | undefined;
}

export const challengeReplySchema: z.ZodType<ChallengeReply> = z.object({
  challenge: nonceSchema,
  proof: z.string(),
  file: z.string().optional(),
});

/** The signatures of one request and its reply. They cover the client's nonce and the agent's challenge. */
export class Exchange {
  readonly challenge: string;
  readonly #secret: string;
  readonly #nonce: string;

  constructor(secret: string, nonce: string, challenge: string) {
    this.#secret = secret;
    this.#nonce = nonce;
    this.challenge = challenge;
  }

  sign(purpose: "agent" | "request" | "reply", ...parts: readonly string[]): string {
    const text = JSON.stringify([purpose, this.#nonce, this.challenge, ...parts]);
    return createHmac("sha256", this.#secret).update(text).digest("hex");
  }

  verify(proof: unknown, ...signed: Parameters<Exchange["sign"]>): boolean {
    return typeof proof === "string" && constantTimeEqual(proof, this.sign(...signed));
  }
}

/** Returns the secret that the operator has chosen, if any. Throws SHERD_CONFIG_INVALID. */
export function givenAgentSecret(environment: NodeJS.ProcessEnv = process.env): string | undefined {
  const secret = environment[MACHINE_SECRET_VARIABLE]?.trim() ?? "";
  if (secret.length >= SECRET_CHARACTERS_MIN) return secret;
  if (secret === "") return undefined;
  const detail = `${MACHINE_SECRET_VARIABLE} needs at least ${SECRET_CHARACTERS_MIN} characters: use the output of \`openssl rand -hex 32\`.`;
  throw new SherdError("SHERD_CONFIG_INVALID", detail);
}

/** Reads the secret of an agent on this host. An impostor may have named the file, so no other kind of file is read. */
export function readAgentSecret(file: string | undefined): string | undefined {
  if (file === undefined || basename(file) !== SECRET_FILE) return undefined;
  try {
    const stats = statSync(file);
    return stats.isFile() && stats.size === SECRET_CHARACTERS ? readFileSync(file, "latin1") : undefined;
  } catch {
    // The agent runs on another host or under another account, which the caller reports.
    return undefined;
  }
}

export interface AgentGuardOptions {
  readonly storage: string;
  /** If it is undefined, the agent draws a secret, and writes it to a file that only its account can read. */
  readonly secret: string | undefined;
  /** Whether a cluster on this host has a password, or would get one. */
  readonly hasPassword: () => boolean;
}

/** The agent's side of the authentication. */
export class AgentGuard {
  readonly #options: AgentGuardOptions;
  readonly #secret: string;
  readonly #waiting = new Map<string, Exchange>();
  #file: string | undefined;

  constructor(options: AgentGuardOptions) {
    this.#options = options;
    this.#secret = options.secret ?? newNonce();
  }

  get needsProof(): boolean {
    return this.#options.secret !== undefined || this.#options.hasPassword();
  }

  /** Throws the file system's errors. */
  challenge(nonce: string): ChallengeReply {
    if (this.#options.secret === undefined && this.#file === undefined) {
      const file = resolve(this.#options.storage, SECRET_FILE);
      writePrivateFile(file, this.#secret);
      this.#file = file;
    }
    const exchange = new Exchange(this.#secret, nonce, newNonce());
    const [oldest] = this.#waiting.keys();
    if (oldest !== undefined && this.#waiting.size >= CHALLENGES_MAX) this.#waiting.delete(oldest);
    this.#waiting.set(exchange.challenge, exchange);
    return { challenge: exchange.challenge, proof: exchange.sign("agent"), file: this.#file };
  }

  /** Returns the exchange of a correctly signed request. A challenge serves one request, so none can be replayed. */
  verify(headers: Readonly<Record<string, unknown>>, path: string, body: string): Exchange | undefined {
    const challenge = String(headers[CHALLENGE_HEADER]);
    const exchange = this.#waiting.get(challenge);
    this.#waiting.delete(challenge);
    return exchange?.verify(headers[PROOF_HEADER], "request", path, body) === true ? exchange : undefined;
  }
}
