import { defineCommands, helpCommand } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

/**
 * Publish and subscribe. Messages reach the current subscribers on all nodes, and are neither stored nor replicated.
 */
export const pubsubCommands: readonly CommandSpec[] = defineCommands("pubsub", [
  {
    name: "publish",
    syntax: "PUBLISH channel message",
    summary:
      "Sends a message to a channel's subscribers on all nodes. Returns the number of subscribers, which covers only this node where clients see a cluster.",
    since: "2.0.0",
    arity: 3,
    flags: ["pubsub", "loading", "stale", "fast"],
    channels: { first: 1, last: 1, step: 1, use: "publish", sharded: false },
  },
  {
    name: "subscribe",
    syntax: "SUBSCRIBE channel [channel ...]",
    summary: "Subscribes to channels. In RESP2, the connection accepts few other commands until it unsubscribes.",
    since: "2.0.0",
    arity: -2,
    flags: ["pubsub", "noscript", "loading", "stale"],
    channels: { first: 1, last: -1, step: 1, use: "subscribe", sharded: false },
  },
  {
    name: "unsubscribe",
    syntax: "UNSUBSCRIBE [channel ...]",
    summary: "Unsubscribes from the given channels, or from all channels.",
    since: "2.0.0",
    arity: -1,
    flags: ["pubsub", "noscript", "loading", "stale"],
    channels: { first: 1, last: -1, step: 1, use: "unsubscribe", sharded: false },
  },
  {
    name: "psubscribe",
    syntax: "PSUBSCRIBE pattern [pattern ...]",
    summary: "Subscribes to all channels that match one of the patterns.",
    since: "2.0.0",
    arity: -2,
    flags: ["pubsub", "noscript", "loading", "stale"],
    channels: { first: 1, last: -1, step: 1, use: "pattern", sharded: false },
  },
  {
    name: "punsubscribe",
    syntax: "PUNSUBSCRIBE [pattern ...]",
    summary: "Unsubscribes from the given patterns, or from all patterns.",
    since: "2.0.0",
    arity: -1,
    flags: ["pubsub", "noscript", "loading", "stale"],
    channels: { first: 1, last: -1, step: 1, use: "unsubscribe", sharded: false },
  },
  {
    name: "spublish",
    syntax: "SPUBLISH shardchannel message",
    summary:
      "Sends a message to a shard channel's subscribers on all nodes. Returns the number of subscribers, which covers only this node where clients see a cluster.",
    since: "7.0.0",
    arity: 3,
    flags: ["pubsub", "loading", "stale", "fast"],
    channels: { first: 1, last: 1, step: 1, use: "publish", sharded: true },
  },
  {
    name: "ssubscribe",
    syntax: "SSUBSCRIBE shardchannel [shardchannel ...]",
    summary:
      "Subscribes to shard channels. On the cluster port they must be in one hash slot, and this node must lead " +
      "that slot's shard.",
    since: "7.0.0",
    arity: -2,
    flags: ["pubsub", "noscript", "loading", "stale"],
    channels: { first: 1, last: -1, step: 1, use: "subscribe", sharded: true },
  },
  {
    name: "sunsubscribe",
    syntax: "SUNSUBSCRIBE [shardchannel ...]",
    summary: "Unsubscribes from the given shard channels, or from all shard channels.",
    since: "7.0.0",
    arity: -1,
    flags: ["pubsub", "noscript", "loading", "stale"],
    channels: { first: 1, last: -1, step: 1, use: "unsubscribe", sharded: true },
  },
  {
    name: "pubsub",
    syntax: "PUBSUB subcommand [argument ...]",
    summary: "Inspects the subscriptions, which cover only this node where clients see a cluster.",
    since: "2.8.0",
    arity: -2,
    flags: [],
    subcommands: [
      {
        name: "pubsub|channels",
        syntax: "PUBSUB CHANNELS [pattern]",
        summary: "Lists the channels that have subscribers on this node.",
        since: "2.8.0",
        arity: -2,
        flags: ["pubsub", "loading", "stale"],
      },
      helpCommand("pubsub", "6.2.0"),
      {
        name: "pubsub|numpat",
        syntax: "PUBSUB NUMPAT",
        summary: "Returns the number of distinct patterns that have subscribers on this node.",
        since: "2.8.0",
        arity: 2,
        flags: ["pubsub", "loading", "stale"],
      },
      {
        name: "pubsub|numsub",
        syntax: "PUBSUB NUMSUB [channel ...]",
        summary: "Returns the number of subscribers that each channel has on this node.",
        since: "2.8.0",
        arity: -2,
        flags: ["pubsub", "loading", "stale"],
      },
      {
        name: "pubsub|shardchannels",
        syntax: "PUBSUB SHARDCHANNELS [pattern]",
        summary: "Lists the shard channels that have subscribers on this node.",
        since: "7.0.0",
        arity: -2,
        flags: ["pubsub", "loading", "stale"],
      },
      {
        name: "pubsub|shardnumsub",
        syntax: "PUBSUB SHARDNUMSUB [shardchannel ...]",
        summary: "Returns the number of subscribers that each shard channel has on this node.",
        since: "7.0.0",
        arity: -2,
        flags: ["pubsub", "loading", "stale"],
      },
    ],
  },
]);
