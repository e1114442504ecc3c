import { latin1, latin1Bytes } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  bulk,
  bulkText,
  err,
  integer,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  parseInt64,
  quoted,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import { CONNECTION_PREFIXES_MAX, NODE_PREFIXES_MAX, PREFIX_BYTES_MAX } from "./prefix-table.ts";
import type { Tracker, TrackingClient } from "./tracker.ts";
import type { Tracking } from "./tracking.ts";

const TOO_MANY_PREFIXES = err(
  `a connection may track ${CONNECTION_PREFIXES_MAX} prefixes of ${PREFIX_BYTES_MAX} bytes, and a node ${NODE_PREFIXES_MAX} in total; use fewer and shorter prefixes`,
);
const NO_OVERLAP = "Prefixes for a single client must not overlap.";
const DISABLE_FIRST = "before disabling tracking for this client, and then re-enabling it with a different mode.";

interface Sources {
  readonly tracking: Tracking;
  clientById(id: number): TrackingClient | undefined;
}

interface Arguments {
  readonly flags: Set<string>;
  readonly prefixes: string[];
  redirect: TrackingClient | undefined;
}

/** Parses the options that follow ON or OFF. */
function parseOptions(args: readonly Uint8Array[], sources: Sources): Arguments | Reply {
  const given: Arguments = { flags: new Set(), prefixes: [], redirect: undefined };
  for (let at = 1; at < args.length; at += 1) {
    const option = word(args[at] as Uint8Array);
    if (["bcast", "optin", "optout", "noloop"].includes(option)) {
      given.flags.add(option);
      continue;
    }
    at += 1;
    const value = args[at];
    if (value === undefined || (option !== "prefix" && option !== "redirect")) return SYNTAX_ERROR;
    if (option === "prefix") {
      if (value.length > PREFIX_BYTES_MAX || given.prefixes.push(latin1(value)) > CONNECTION_PREFIXES_MAX)
        return TOO_MANY_PREFIXES;
      continue;
    }
    if (given.redirect !== undefined) return err("A client can only redirect to a single other client");
    const id = parseInt64(value);
    if (id === undefined) return NOT_AN_INTEGER;
    given.redirect = sources.clientById(Number(id));
    if (given.redirect === undefined) return err("The client ID you want redirect to does not exist");
  }
  return given;
}

function conflictOf({ flags, prefixes }: Arguments, tracker: Tracker | undefined): Reply | undefined {
  const [isBroadcast, isOptIn, isOptOut] = [flags.has("bcast"), flags.has("optin"), flags.has("optout")];
  const mode = tracker?.options.mode;
  if (!isBroadcast && prefixes.length > 0) return err("PREFIX option requires BCAST mode to be enabled");
  if (mode !== undefined && (mode === "bcast") !== isBroadcast)
    return err(`You can't switch BCAST mode on/off ${DISABLE_FIRST}`);
  if (isBroadcast && (isOptIn || isOptOut)) return err("OPTIN and OPTOUT are not compatible with BCAST");
  if (isOptIn && isOptOut) return err("You can't specify both OPTIN mode and OPTOUT mode");
  if ((isOptIn && mode === "optout") || (isOptOut && mode === "optin"))
    return err(`You can't switch OPTIN/OPTOUT mode ${DISABLE_FIRST}`);
  const shown = (prefix: string): string => `'${quoted(latin1Bytes(prefix))}'`;
  const known = [...(tracker?.prefixes ?? [])].sort();
  for (const [at, prefix] of prefixes.entries()) {
    const overlaps = (other: string): boolean => prefix.startsWith(other) || other.startsWith(prefix);
    const [existing, provided] = [known.find(overlaps), prefixes.slice(at + 1).find(overlaps)];
    if (existing !== undefined)
      return err(`Prefix ${shown(prefix)} overlaps with an existing prefix ${shown(existing)}. ${NO_OVERLAP}`);
    if (provided !== undefined)
      return err(`Prefix ${shown(prefix)} overlaps with another provided prefix ${shown(provided)}. ${NO_OVERLAP}`);
  }
  return undefined;
}

function setTracking(args: readonly Uint8Array[], client: TrackingClient, sources: Sources): Reply | AsyncReply {
  const { tracking } = sources;
  const given = parseOptions(args, sources);
  if ("type" in given) return given;
  const state = word(args[0] as Uint8Array);
  if (state === "off") tracking.disable(client);
  if (state !== "on") return state === "off" ? OK : SYNTAX_ERROR;
  const conflict = conflictOf(given, client.tracker);
  if (conflict !== undefined) return conflict;
  const { flags, redirect } = given;
  const mode = (["bcast", "optin", "optout"] as const).find((flag) => flags.has(flag)) ?? "default";
  const prefixes = mode === "bcast" && given.prefixes.length === 0 ? [""] : given.prefixes;
  const asyncReply = new AsyncReply();
  tracking.whenReady(() => {
    const isTooMany =
      prefixes.length + (client.tracker?.prefixes.size ?? 0) > CONNECTION_PREFIXES_MAX ||
      prefixes.length + tracking.prefixes.items > NODE_PREFIXES_MAX;
    if (!isTooMany && !client.closed)
      tracking.enable(client, { mode, isNoLoop: flags.has("noloop"), redirect }, prefixes);
    asyncReply.complete(isTooMany ? TOO_MANY_PREFIXES : OK);
  });
  return asyncReply;
}

function setCaching([given]: readonly Uint8Array[], { tracker }: TrackingClient): Reply {
  if (tracker === undefined) {
    return err(
      "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
    );
  }
  const choice = word(given as Uint8Array);
  if (choice !== "yes" && choice !== "no") return SYNTAX_ERROR;
  const mode = choice === "yes" ? "optin" : "optout";
  if (tracker.options.mode !== mode) {
    return err(
      `CLIENT CACHING ${choice.toUpperCase()} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`,
    );
  }
  tracker.hasCachingForNext = true;
  return OK;
}

/** The id that receives the invalidations: 0 for the client itself, and -1 without tracking. */
export const redirectOf = ({ tracker }: TrackingClient): number =>
  tracker === undefined ? -1 : (tracker.options.redirect?.publicId ?? 0);

function flagsOf({ options, hasCachingForNext, isRedirectBroken }: Tracker): string[] {
  const { mode, isNoLoop } = options;
  const flags = {
    on: true,
    bcast: mode === "bcast",
    optin: mode === "optin",
    "caching-yes": mode === "optin" && hasCachingForNext,
    optout: mode === "optout",
    "caching-no": mode === "optout" && hasCachingForNext,
    noloop: isNoLoop,
    broken_redirect: isRedirectBroken,
  };
  return Object.entries(flags).flatMap(([flag, isSet]) => (isSet ? [flag] : []));
}

function describe(client: TrackingClient): Reply {
  const { tracker } = client;
  const flags = tracker === undefined ? ["off"] : flagsOf(tracker);
  return {
    type: "map",
    entries: [
      [bulkText("flags"), { type: "set", items: flags.map((flag) => bulkText(flag)) }],
      [bulkText("redirect"), integer(redirectOf(client))],
      [bulkText("prefixes"), array([...(tracker?.prefixes ?? [])].sort().map((prefix) => bulk(latin1Bytes(prefix))))],
    ],
  };
}

export const trackingHandlers = (sources: Sources): NodeHandlers<TrackingClient> => ({
  "client|caching": setCaching,
  "client|getredir": (_, client) => integer(redirectOf(client)),
  "client|tracking": (args, client) => setTracking(args, client, sources),
  "client|trackinginfo": (_, client) => describe(client),
});
