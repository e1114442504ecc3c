import { expect, test } from "vitest";
import { utf8Bytes } from "../../base/index.ts";
import type { NewEvent } from "../../env/index.ts";
import { commandsOf } from "../../execution/acl/index.ts";
import { AsyncReply, commandByName, err, INDETERMINATE, OK, type Reply } from "../../execution/commands/index.ts";
import { CommandEvents } from "./command-events.ts";
import { RECORDED_COMMANDS } from "./recorded-commands.ts";

/** The administrative commands that change neither data nor the cluster. A container stands for its subcommands. */
const NOT_RECORDED = `acl|dryrun acl|getuser acl|list acl|load acl|log acl|save acl|users client commandlog
  cluster|count-failure-reports cluster|replicas cluster|slaves config|get config|resetstat config|rewrite lastsave
  latency module monitor replconf role sentinel sherd.events sherd.expiry|status sherd.lastbackup sherd.scripts
  sherd.archive|chunk sherd.archive|close sherd.archive|lease sherd.archive|log sherd.archive|map sherd.archive|open
  sherd.standby|report sherd.standby|writer
  sherd.compact|status sherd.snapshot sherd.verify|list sherd.verify|start slowlog sync`.split(/\s+/);

test("every administrative command is either recorded or known to need no event", () => {
  const decided = new Set([...RECORDED_COMMANDS.keys(), ...NOT_RECORDED].flatMap((name) => commandsOf(name) ?? []));
  expect(
    commandsOf("@admin")
      ?.filter((spec) => !decided.has(spec))
      .map(({ name }) => name),
  ).toEqual([]);
  expect([...RECORDED_COMMANDS.keys(), ...NOT_RECORDED].filter((name) => commandsOf(name) === undefined)).toEqual([]);
});

function eventsOf(line: string, result: Reply | AsyncReply): NewEvent[] {
  const events: NewEvent[] = [];
  const [name, ...args] = line.split(" ").map(utf8Bytes);
  const sender = { user: { name: "ann" }, socket: { remoteAddress: "127.0.0.1:5" }, database: 3 };
  new CommandEvents({ recordEvent: (event) => void events.push(event) }).onCommand(
    sender,
    commandByName(name!)!,
    args,
    result,
  );
  return events;
}

test.each([
  ["acl setuser bob on >SECRET <SECRET #SECRET !SECRET", OK],
  ["acl setuser >SECRET", INDETERMINATE],
  ["acl setuser bob on SECRET", INDETERMINATE],
  ["acl setuser bob SECRET", err("Error in ACL SETUSER modifier 'SECRET'")],
  ["acl setuser bob>SECRET", err("no")],
  ["config set timeout 1 requirepass SECRET", OK],
  ["config set timeout requirepass SECRET 1", err("Unknown option 'SECRET'")],
  ["cluster recover apply SECRET", OK],
  ["function load #!lua\nSECRET", OK],
  ["function restore SECRET", OK],
])("%j is recorded without its secret", (line, reply) => {
  const events = eventsOf(line, reply);
  expect(events).toHaveLength(1);
  expect(JSON.stringify(events)).not.toContain("SECRET");
});

test.each(["cluster reshard 4 DryRun", "cluster recover SURVEY", "config get x", "acl", "acl nothing"])(
  "%s is no event",
  (line) => {
    expect(eventsOf(line, OK)).toEqual([]);
  },
);

test("a command is recorded with its outcome although its client has disconnected", () => {
  const reply = new AsyncReply();
  const events = eventsOf("flushdb", reply);
  reply.abandon();
  expect(events).toEqual([]);
  reply.complete(INDETERMINATE);
  expect(events).toMatchObject([
    { text: "FLUSHDB (database 3)", user: "ann", address: "127.0.0.1:5", outcome: "unknown" },
  ]);
});
