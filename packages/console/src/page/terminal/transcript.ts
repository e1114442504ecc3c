import { RespError, type RespValue } from "@sherd/client/protocol";
import { redacted, replyText, type TypedCommand } from "../../model/command-line.ts";
import { counted } from "../../model/format.ts";
import type { Connection, NodeAccess } from "../common/node.ts";

/** Older lines of the transcript and of the history are dropped. */
const ENTRIES_MAX = 500;
/** Older entries are also dropped while the transcript has more characters than this. */
const CHARACTERS_MAX = 1024 * 1024;
/** MONITOR and subscriptions can deliver lines faster than the page can show them. */
const RENDER_MS = 100;
const DISCONNECTED = "Disconnected. The next command opens a new connection, in database 0 and outside MULTI.";

export interface Entry {
  readonly id: number;
  readonly kind: "command" | "reply" | "error" | "note";
  readonly text: string;
}

/** The command line's own connection, and what was sent and received on it. */
export class Transcript {
  readonly entries: Entry[] = [];
  /** The lines that were entered, oldest first. */
  readonly history: string[] = [];
  /** The number of inputs that wait for a reply. */
  waiting = 0;
  readonly #node: NodeAccess;
  readonly #onChange: () => void;
  #connection: Promise<Connection> | undefined;
  /** Resolves when the latest input has sent its last command, or has failed. */
  #allSent: Promise<void> = Promise.resolve();
  #isRenderScheduled = false;
  #lastId = 0;
  #characters = 0;

  constructor(node: NodeAccess, onChange: () => void) {
    this.#node = node;
    this.#onChange = onChange;
  }

  /**
   * Runs the commands one after another, and after those of earlier inputs. They all use one connection, because they may
   * rely on SELECT or MULTI.
   */
  async run(commands: readonly TypedCommand[]): Promise<void> {
    this.#connection ??= this.#open();
    const connection = this.#connection;
    let left = commands.length;
    const earlier = this.#allSent;
    let onAllSent: (() => void) | undefined;
    this.#allSent = new Promise((resolve) => (onAllSent = resolve));
    this.waiting += 1;
    try {
      await earlier;
      for (const { line, args } of commands) {
        left -= 1;
        const shown = redacted(line);
        if (shown === line && this.history.at(-1) !== line && this.history.push(line) > ENTRIES_MAX)
          this.history.shift();
        this.#add("command", shown);
        const reply = (await connection).send(args);
        if (left === 0) onAllSent?.();
        this.#addReply(await reply, line);
      }
    } catch (error) {
      this.showError(error as Error);
      if (left > 0) this.#add("note", `The remaining ${counted(left, "command was", "commands were")} not run.`);
    } finally {
      onAllSent?.();
      this.waiting -= 1;
    }
  }

  showError({ message }: Error): void {
    this.#add("error", message);
  }

  /** Closes the connection, which ends a blocking command, a subscription or a transaction. */
  disconnect(): void {
    // The command that opened the connection has shown any failure to do so.
    void this.#connection?.then(
      (connection) => connection.close(),
      () => {},
    );
  }

  clear(): void {
    this.entries.length = 0;
    this.#characters = 0;
    this.#onChange();
  }

  async #open(): Promise<Connection> {
    try {
      const connection = await this.#node.connect();
      connection.onUnsolicited = (reply) => this.#addReply(reply);
      connection.onClose = () => {
        this.#connection = undefined;
        // The commands that have failed show their errors first.
        setTimeout(() => this.#add("note", DISCONNECTED));
      };
      return connection;
    } catch (error) {
      this.#connection = undefined;
      throw error;
    }
  }

  #addReply(reply: RespValue, line?: string): void {
    this.#add(reply instanceof RespError ? "error" : "reply", replyText(reply, line));
  }

  #add(kind: Entry["kind"], text: string): void {
    this.#lastId += 1;
    const { entries } = this;
    entries.push({ id: this.#lastId, kind, text });
    this.#characters += text.length;
    while (entries.length > ENTRIES_MAX || (this.#characters > CHARACTERS_MAX && entries.length > 1)) {
      this.#characters -= (entries.shift() as Entry).text.length;
    }
    if (this.#isRenderScheduled) return;
    this.#isRenderScheduled = true;
    setTimeout(() => {
      this.#isRenderScheduled = false;
      this.#onChange();
    }, RENDER_MS);
  }
}
