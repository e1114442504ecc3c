/** The reader of the manual, at the terminal of the operator's machine. */
import { expect } from "vitest";
import { eventually } from "../wait.ts";
import { type Block, blocksOf } from "./blocks.ts";
import { ADDRESSES, type Host } from "./hosts.ts";
import type { ProductionLab } from "./lab.ts";
import { Terminal } from "./terminal.ts";

/** This limit only catches what is stuck, also on a busy machine. */
const WAIT_MS_MAX = 180_000;

/** The parts of `sherd status --json` that the tests read. */
export interface Status {
  readonly nodes: readonly {
    readonly name: string;
    readonly state: string;
    readonly replicas: number;
    readonly problems: readonly unknown[];
    readonly certificates: readonly { readonly expiry: { readonly notAfterMs: number } }[];
  }[];
  readonly restorableToMs?: number;
  readonly missingForProduction?: readonly unknown[];
}

/** Returns the shell blocks below a heading. */
export function commandsOf(page: string, heading: string): string[] {
  const blocks = blocksOf(page).filter((block) => block.heading === heading && block.language === "sh");
  if (blocks.length === 0) throw new Error(`${page} has no commands below "${heading}".`);
  return blocks.map(({ text }) => text);
}

/** Checks that the output has each line of the block. Three dots in it stand for any text. */
export function expectLines(output: string, { text }: Block): void {
  for (const line of text.trimEnd().split("\n")) {
    const parts = line.split("...").map((part) => part.replaceAll(/[^\w\s]/g, "\\$&"));
    expect(output).toMatch(new RegExp(`^${parts.join(".+")}$`, "m"));
  }
}

export class Operator extends Terminal {
  readonly lab: ProductionLab;

  constructor(lab: ProductionLab) {
    super(lab, "operator");
    this.lab = lab;
  }

  async redis(command: string): Promise<string> {
    return (await this.type(`redis-cli ${command}`)).trim();
  }

  async status(): Promise<Status> {
    return JSON.parse(await this.type("sherd status --json")) as Status;
  }

  /** Repeats `check` until it no longer throws. */
  async until(what: string, check: () => Promise<unknown>): Promise<void> {
    await eventually(what, WAIT_MS_MAX, async () => {
      await check();
      return true;
    });
  }

  /** Waits until the archive has all writes so far. */
  async archived(): Promise<void> {
    const nowMs = Date.now();
    await this.until("the archive", async () => expect((await this.status()).restorableToMs).toBeGreaterThan(nowMs));
  }

  /** Waits until exactly these nodes are members, all are ready, and the status has no complaint. */
  healthy(names: readonly string[]): Promise<void> {
    return this.until("a status without complaints", async () => {
      const { nodes, missingForProduction = [] } = await this.status();
      const states = Object.fromEntries(nodes.map(({ name, state, problems }) => [name, { state, problems }]));
      expect(states).toEqual(Object.fromEntries(names.map((name) => [name, { state: "ready", problems: [] }])));
      expect(missingForProduction).toEqual([]);
    });
  }

  async installPackage(host: Host): Promise<void> {
    const address = ADDRESSES[host];
    await this.type(
      `scp sherd-[0-9]*.tgz ${address}: && ssh ${address} 'sudo npm install --global ./sherd-[0-9]*.tgz'`,
    );
  }

  async installFolder(folder: string, host: Host): Promise<void> {
    await this.type(`scp -r setup/${folder} ${ADDRESSES[host]}: && ssh ${ADDRESSES[host]} sudo ${folder}/install`);
  }

  /** Sends a command through the proxy of a client's host, with that client's `REDIS_URL`. */
  async asClient(client: Host, command: string): Promise<string> {
    const script = `. ${client}/app.env && redis-cli --no-auth-warning -u "$REDIS_URL" ${command}`;
    return (await this.lab.output(client, script)).trim();
  }
}
