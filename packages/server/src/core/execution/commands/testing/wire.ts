import { createConnection, type Socket } from "node:net";
import { encodeCommand } from "@sherd/client/protocol";
import { latin1, latin1Bytes } from "../../../base/index.ts";
import { ReplyWriter } from "../../resp/index.ts";
import type { Reply } from "../index.ts";
import type { Command } from "./random-commands.ts";

/** A parsed RESP3 reply. The type of each part is its first byte on the wire. */
export interface WireReply {
  readonly type: string;
  /** The content of a part without children. */
  readonly text: string;
  readonly items: readonly WireReply[];
}

const HAS_BYTES = "$=!";
const HAS_ITEMS = "*~>";

/** Parses the reply that starts at `from`, and returns it with its end. Returns undefined if it is incomplete. */
function readReply(wire: string, from: number): { readonly reply: WireReply; readonly end: number } | undefined {
  const line = wire.indexOf("\r\n", from);
  if (line < 0) return undefined;
  const type = wire[from] as string;
  const text = wire.slice(from + 1, line);
  if (HAS_BYTES.includes(type) && text !== "-1") {
    const end = line + 2 + Number(text);
    return end + 2 > wire.length
      ? undefined
      : { reply: { type, text: wire.slice(line + 2, end), items: [] }, end: end + 2 };
  }
  if ((type !== "%" && !HAS_ITEMS.includes(type)) || text === "-1")
    return { reply: { type, text, items: [] }, end: line + 2 };
  const items: WireReply[] = [];
  let end = line + 2;
  for (let left = Number(text) * (type === "%" ? 2 : 1); left > 0; left -= 1) {
    const item = readReply(wire, end);
    if (item === undefined) return undefined;
    items.push(item.reply);
    end = item.end;
  }
  return { reply: { type, text: "", items }, end };
}

/** Converts a reply of sherd to what a RESP3 connection would receive. */
export function onWire(reply: Reply): WireReply {
  const writer = new ReplyWriter();
  writer.resp = 3;
  writer.reply(reply);
  let wire = "";
  writer.sendTo((bytes) => {
    wire += latin1(bytes);
    return true;
  });
  return readReply(wire, 0)?.reply as WireReply;
}

const shownWire = ({ type, text, items }: WireReply): string =>
  type + (items.length === 0 ? text : `[${items.map(shownWire).join(" ")}]`);

/** A connection that speaks RESP3. */
export class WireAsker {
  readonly #socket: Socket;
  readonly #waiting: ((reply: WireReply) => void)[] = [];
  #wire = "";

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("data", (bytes: Buffer) => {
      this.#wire += latin1(bytes);
      let from = 0;
      for (let next = readReply(this.#wire, 0); next !== undefined; next = readReply(this.#wire, from)) {
        from = next.end;
        this.#waiting.shift()?.(next.reply);
      }
      this.#wire = this.#wire.slice(from);
    });
  }

  static async connect(path: string): Promise<WireAsker> {
    const asker = new WireAsker(createConnection({ path }));
    await asker.ask(["hello", "3"]);
    return asker;
  }

  ask(argv: readonly string[]): Promise<WireReply> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#socket.write(encodeCommand(argv.map(latin1Bytes)));
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** The commands whose reply order is unspecified, with the number of parts that make up one item. */
export const UNORDERED: Readonly<Record<string, number>> = {
  hgetall: 2,
  hkeys: 1,
  hvals: 1,
  hrandfield: 1,
  hscan: 2,
  spop: 1,
  smembers: 1,
  sinter: 1,
  sunion: 1,
  sdiff: 1,
  srandmember: 1,
  sscan: 1,
  zrandmember: 1,
  zscan: 2,
};

/** Formats a reply readably, and sorts the items whose order is unspecified. */
export function shownInOrder([name = ""]: Command, reply: WireReply): string {
  const size = UNORDERED[name];
  if (size === undefined || reply.items.length === 0) return shownWire(reply);
  if (!name.endsWith("scan")) return shownWire(sorted(reply, size));
  const [cursor, members] = reply.items as [WireReply, WireReply];
  return shownWire({ ...reply, items: [cursor, sorted(members, size)] });
}

function sorted(reply: WireReply, size: number): WireReply {
  const groups: string[] = [];
  for (let at = 0; at < reply.items.length; at += size) {
    groups.push(
      reply.items
        .slice(at, at + size)
        .map(shownWire)
        .join(" "),
    );
  }
  return { ...reply, items: groups.sort().map((text) => ({ type: "", text, items: [] })) };
}
