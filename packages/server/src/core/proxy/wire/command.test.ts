import { encodeCommand } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { allCommands } from "../../execution/commands/index.ts";
import { RequestParser } from "../../execution/resp/index.ts";
import { type Command, commandOf } from "./command.ts";

function parsed(words: readonly string[]): Command {
  const parser = new RequestParser({ reserve: () => true, release: () => undefined });
  parser.push(encodeCommand(words));
  parser.next();
  return commandOf(parser);
}

test.each([
  ["GET k", "lookup"],
  ["HGETALL k", "boundedRead"],
  ["OBJECT ENCODING k", "read"],
  ["MEMORY USAGE k", "read"],
  ["SORT_RO k BY w*", "read"],
  ["PING", "echo"],
  ["SET k", "longWrite"],
  ["GET", "read"],
  ["SET k v", "write"],
  ["XGROUP CREATE k g $", "write"],
  ["LPOP k 5000", "longWrite"],
  ["EVALSHA_RO sha 0", "script"],
  ["BLPOP k 0", "blocking"],
  ["BLPOP k never", "write"],
  ["XREAD STREAMS k 0", "boundedRead"],
  ["XREAD BLOCK 5 STREAMS k 0", "blocking"],
  ["XREADGROUP GROUP g c STREAMS k >", "longWrite"],
  ["SPUBLISH c m", "publish"],
  ["PUNSUBSCRIBE", "subscription"],
  ["SCRIPT FLUSH", "allShards"],
  ["FT.SEARCH i *", "read"],
  ["FT.CREATE i SCHEMA f TAG", "createIndex"],
  ["FT.TAGVALS i f", "read"],
  ["FT.ALTER i SCHEMA ADD f TAG", "allShards"],
  ["FT.ALIASUPDATE a i", "allShards"],
  ["FT.DROPINDEX i", "allShards"],
  ["FT.DROPINDEX i DD", "unrepeatable"],
  ["FT.DROP i", "unrepeatable"],
  ["FT.DROP i KEEPDOCS", "allShards"],
  ["MIGRATE host 1 k 0 0", "unrepeatable"],
  ["CLIENT KILL ID 1", "unrepeatable"],
  ["CLIENT UNKNOWN", "unrepeatable"],
  ["FT.CURSOR READ i 1", "unrepeatable"],
])("%s is of the kind %s", (line, kind) => {
  expect(parsed(line.split(" ")).kind).toBe(kind);
});

/** A new local command counts as a read unless its flags say otherwise. It must be added here if that is right. */
test("the local commands that are repeated are those without an effect that a repetition could double", () => {
  const repeated = allCommands
    .flatMap((spec) => spec.subcommands ?? spec)
    .filter(({ opcode, name }) => opcode === 0 && !name.endsWith("|help"))
    .filter(({ name, arity }) => {
      const names = name.split("|");
      const { kind, reply } = parsed([...names, ...Array.from({ length: Math.abs(arity) - names.length }, () => "0")]);
      return (kind === "read" || kind === "echo") && reply === undefined;
    });
  const expected = `acl|cat acl|dryrun acl|genpass acl|getuser acl|list acl|users acl|whoami asking client|caching client|capa
    client|getname client|getredir client|id client|info client|list client|no-touch client|reply
    client|trackinginfo cluster|countkeysinslot cluster|getkeysinslot cluster|info cluster|keyslot cluster|links
    cluster|myid cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slot-stats
    cluster|slots clusterscan command|count command|docs command|getkeys command|getkeysandflags command|info
    command|list commandlog|get commandlog|len config|get dbsize discard echo exec ft._list ft.aggregate
    ft.info ft.search ft.tagvals
    function|dump function|kill
    function|list function|stats info keys lastsave latency|doctor latency|graph latency|histogram latency|history
    latency|latest lolwut memory|doctor memory|malloc-stats memory|purge memory|stats module|list ping
    pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub randomkey role scan
    script|exists script|kill script|load script|show sherd.compact|status sherd.expiry|status sherd.forward
    sherd.scripts sherd.verify|list slowlog|get slowlog|len time unwatch watch`;
  expect(repeated.map(({ name }) => name)).toEqual(expected.split(/\s+/));
});
