import { latin1, USER_NAME_BYTES_MAX } from "../../base/index.ts";
import type { CommandSpec } from "../commands/index.ts";
import { commandsOf, ORIGINALS } from "./known-commands.ts";
import { impliedDenials, isFirstArgumentRule, isRuleName } from "./missing-commands.ts";
import type { Secrets } from "./secrets.ts";

/** Passwords are limited in length because hashing one blocks the event loop. */
export const PASSWORD_BYTES_MAX = 1_024;

const SYNTAX = "Syntax error";
const UNKNOWN = "Unknown command or category name in ACL";
const BAD_HASH = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";
const NO_SUCH_PASSWORD = "The password you are trying to remove from the user does not exist";
const PASSWORD_TOO_LONG = `A password has at most ${PASSWORD_BYTES_MAX} bytes`;
const AFTER_ALL_KEYS =
  "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
  "Try 'resetkeys' to start with an empty list of patterns";
const AFTER_ALL_CHANNELS =
  "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. " +
  "Try 'resetchannels' to start with an empty list of channels";
const DATABASE_OUT_OF_RANGE = "The provided database ID is out of range";
/** As in Valkey, a rule may name databases that the server does not have. */
const DATABASE_ID_MAX = 2 ** 31 - 1;

/** sherd's own rule, which lets a user turn further keyspace notifications on, and change no other setting. */
export const ADDS_EVENTS = "+config|set|notify-keyspace-events";

/** Valkey's rules that restrict a user to some databases. */
const DATABASE_RULE = /^(?:resetdbs|db=-?\d+(?:,-?\d+)*)$/i;
/** The other rules that a selector may contain. */
const SELECTOR_RULE = /^(?:[-+~%&]|(?:all(?:keys|channels|commands|dbs)|reset(?:keys|channels)|nocommands)$)/i;

interface KeyRule {
  readonly text: string;
  read: boolean;
  write: boolean;
}

const HASH = /^[0-9a-f]{64}$/;
/** Characters not allowed in names and patterns, because the stored rules are split at spaces. */
const FORBIDDEN_CHARACTERS = /[\0-\x20\x7f]/;

/** The mutable form of one user's rules, used to parse and change them. Strings hold raw bytes decoded as latin1. */
export class Rules {
  enabled = false;
  nopass = false;
  passwords: string[] = [];
  allKeys = false;
  keys: KeyRule[] = [];
  allChannels = false;
  channels: string[] = [];
  /** In ascending order. Undefined if all databases are allowed. */
  databases: number[] | undefined;
  /** `+@all` or `-@all`, followed by the exceptions in the order given. Each name occurs once. */
  #commands: string[] = ["-@all"];

  /**
   * Parses stored rules. Returns undefined if this version cannot parse them. Rules for unknown commands are kept but
   * have no effect.
   */
  static read(text: string): Rules | undefined {
    const rules = new Rules();
    for (const word of text.split(" ")) {
      const problem = /^[+-]/.test(word) ? rules.#command(word, true) : rules.#modify(word);
      if (problem !== undefined) return undefined;
    }
    return rules;
  }

  /**
   * Applies one modifier of ACL SETUSER, which must have passed through `hashPasswordModifier`. Returns an error
   * message if it is invalid.
   */
  apply(text: string): string | undefined {
    if (/^[<>]/.test(text)) return PASSWORD_TOO_LONG;
    if (text.startsWith("(")) return this.#skipSelector(text);
    if (!/^[+-]/.test(text)) return this.#modify(text);
    const problem = this.#command(text, false);
    if (problem !== undefined) return problem;
    // The implied rules are stored, so that every release derives the same permissions from the text.
    for (const denial of impliedDenials(text.toLowerCase())) this.#command(denial, true);
    return undefined;
  }

  /** Checks a selector for mistakes. Leaving it out is safe, because a selector can only add permissions. */
  #skipSelector(text: string): string | undefined {
    if (!text.endsWith(")")) return "Unmatched parenthesis in acl selector";
    const selector = new Rules();
    for (const word of text.slice(1, -1).split(" ")) {
      if (word === "" || DATABASE_RULE.test(word)) continue;
      const problem = SELECTOR_RULE.test(word) ? selector.apply(word) : SYNTAX;
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  get grantsEverything(): boolean {
    const hasAllData = this.allKeys && this.allChannels && this.databases === undefined;
    return hasAllData && this.#commands.length === 1 && this.#commands[0] === "+@all";
  }

  /** True if ADDS_EVENTS comes after every rule that selects CONFIG SET. */
  get addsEvents(): boolean {
    const selectsSet = (rule: string): boolean =>
      commandsOf(rule.slice(1))?.some(({ name }) => name === "config|set") === true;
    return this.#commands.findLast((rule) => rule === ADDS_EVENTS || selectsSet(rule)) === ADDS_EVENTS;
  }

  /** Returns the commands that the rules select, including `deniedVariants`. */
  commands(): Set<CommandSpec> {
    const allowed = new Set<CommandSpec>();
    for (const rule of this.#commands) {
      for (const spec of commandsOf(rule.slice(1)) ?? []) {
        if (rule.startsWith("+")) allowed.add(spec);
        else allowed.delete(spec);
      }
    }
    return allowed;
  }

  /**
   * Returns those of the `selected` commands that do the work of a Redis command that is not selected. A rule that
   * grants such a variant by name overrides that, unless a later rule denies the Redis command.
   */
  deniedVariants(selected: ReadonlySet<CommandSpec>): CommandSpec[] {
    const selects = (rule: string, spec: CommandSpec): boolean => commandsOf(rule.slice(1))?.includes(spec) === true;
    return [...ORIGINALS].flatMap(([variant, original]) => {
      if (!selected.has(variant) || selected.has(original)) return [];
      const deciding = this.#commands.findLast((rule) =>
        rule.startsWith("-") ? selects(rule, original) : !rule.startsWith("+@") && selects(rule, variant),
      );
      return deciding?.startsWith("+") === true ? [] : [variant];
    });
  }

  /** The canonical text of these rules, which `read` can parse. */
  toString(): string {
    const { flags, passwords, keys, channels, databases, commands } = this.describe();
    return [
      ...flags,
      ...passwords.map((hash) => `#${hash}`),
      ...(keys === "" ? [] : [keys]),
      // Without `resetchannels`, an earlier `&*` on the same line would stay in effect.
      ...(this.allChannels ? [] : ["resetchannels"]),
      ...(channels === "" ? [] : [channels]),
      // `alldbs` is the default. It is not stored, because older releases could not parse it.
      ...(this.databases === undefined ? [] : [databases === "" ? "resetdbs" : databases]),
      commands,
    ].join(" ");
  }

  describe(): {
    readonly flags: readonly string[];
    readonly passwords: readonly string[];
    readonly commands: string;
    readonly keys: string;
    readonly channels: string;
    readonly databases: string;
  } {
    const key = ({ text, read, write }: KeyRule): string =>
      // Do not write `~*`: it would also forbid further patterns.
      read && write && text !== "*" ? `~${text}` : `%${read ? "R" : ""}${write ? "W" : ""}~${text}`;
    return {
      flags: [this.enabled ? "on" : "off", ...(this.nopass ? ["nopass"] : [])],
      passwords: this.passwords,
      commands: this.#commands.join(" "),
      keys: this.allKeys ? "~*" : this.keys.map(key).join(" "),
      channels: this.allChannels ? "&*" : this.channels.map((text) => `&${text}`).join(" "),
      databases: this.databases?.length === 0 ? "" : this.databases ? `db=${this.databases.join(",")}` : "alldbs",
    };
  }

  #modify(text: string): string | undefined {
    switch (text.toLowerCase()) {
      case "on":
        this.enabled = true;
        return undefined;
      case "off":
        this.enabled = false;
        return undefined;
      case "nopass":
        this.nopass = true;
        this.passwords = [];
        return undefined;
      case "resetpass":
        this.nopass = false;
        this.passwords = [];
        return undefined;
      case "allkeys":
      case "~*":
        this.allKeys = true;
        this.keys = [];
        return undefined;
      case "resetkeys":
        this.allKeys = false;
        this.keys = [];
        return undefined;
      case "allchannels":
      case "&*":
        this.allChannels = true;
        this.channels = [];
        return undefined;
      case "resetchannels":
        this.allChannels = false;
        this.channels = [];
        return undefined;
      case "alldbs":
        this.databases = undefined;
        return undefined;
      case "allcommands":
        return this.#command("+@all", false);
      case "nocommands":
        return this.#command("-@all", false);
      case "reset":
        this.#reset();
        return undefined;
      // These have no effect, because sherd always validates the payload of RESTORE, and has no selectors.
      case "sanitize-payload":
      case "skip-sanitize-payload":
      case "clearselectors":
        return undefined;
      default:
        if (DATABASE_RULE.test(text)) return this.#setDatabases(text);
        return /^[#!]/.test(text) ? this.#password(text) : this.#pattern(text);
    }
  }

  #reset(): void {
    this.enabled = false;
    this.nopass = false;
    this.passwords = [];
    this.allKeys = false;
    this.keys = [];
    this.allChannels = false;
    this.channels = [];
    this.databases = undefined;
    this.#commands = ["-@all"];
  }

  /** Applies `db=1,2` or `resetdbs`. As in Valkey, a list replaces the earlier one. */
  #setDatabases(text: string): string | undefined {
    const ids = text.split(/[=,]/).slice(1).map(Number);
    if (ids.some((id) => id < 0 || id > DATABASE_ID_MAX)) return DATABASE_OUT_OF_RANGE;
    this.databases = [...new Set(ids)].sort((left, right) => left - right);
    return undefined;
  }

  /** Applies `#hash` or `!hash`. */
  #password(text: string): string | undefined {
    const hash = text.slice(1);
    if (!HASH.test(hash)) return BAD_HASH;
    if (text.startsWith("#")) {
      if (!this.passwords.includes(hash)) this.passwords.push(hash);
      this.nopass = false;
    } else {
      if (!this.passwords.includes(hash)) return NO_SUCH_PASSWORD;
      this.passwords = this.passwords.filter((other) => other !== hash);
    }
    return undefined;
  }

  /** Applies `~pattern`, `%R~pattern` or `&pattern`. Anything else is a syntax error. */
  #pattern(text: string): string | undefined {
    if (FORBIDDEN_CHARACTERS.test(text)) return SYNTAX;
    if (text.startsWith("&")) {
      if (this.allChannels) return AFTER_ALL_CHANNELS;
      if (!this.channels.includes(text.slice(1))) this.channels.push(text.slice(1));
      return undefined;
    }
    const match = /^(?:%([rw]{1,2}))?~(.*)$/i.exec(text);
    if (match === null) return SYNTAX;
    const may = match[1]?.toLowerCase() ?? "rw";
    return this.#key(match[2] as string, may.includes("r"), may.includes("w"));
  }

  #key(text: string, read: boolean, write: boolean): string | undefined {
    if (this.allKeys) return AFTER_ALL_KEYS;
    const known = this.keys.find((key) => key.text === text);
    if (known === undefined) this.keys.push({ text, read, write });
    else {
      known.read ||= read;
      known.write ||= write;
    }
    return undefined;
  }

  /**
   * Applies a rule such as `+get`, `-config|set` or `+@read`. With `keepUnknown`, unknown names are kept for versions
   * that know them.
   */
  #command(text: string, keepUnknown: boolean): string | undefined {
    const sign = text.slice(0, 1);
    const name = text.slice(1).toLowerCase();
    if (name.endsWith("|") || FORBIDDEN_CHARACTERS.test(name)) return SYNTAX;
    const isKnown = isRuleName(name) || isFirstArgumentRule(sign + name) || sign + name === ADDS_EVENTS;
    if (!keepUnknown && !isKnown) return UNKNOWN;
    // This grant has no effect. It is not stored, because ACL SETUSER must accept what ACL LIST shows.
    if (!keepUnknown && isFirstArgumentRule(sign + name)) return undefined;
    if (name === "@all") {
      this.#commands = [`${sign}@all`];
      return undefined;
    }
    // The new rule overrides earlier rules for the same name and for its subcommands.
    this.#commands = this.#commands.filter((rule, at) => {
      const ruleName = rule.slice(1);
      return at === 0 || (ruleName !== name && !ruleName.startsWith(`${name}|`));
    });
    this.#commands.push(`${sign}${name}`);
    return undefined;
  }
}

/**
 * Returns a modifier of ACL SETUSER as latin1, with any password replaced by its hash: `>pw` becomes `#hash`, and `<pw`
 * becomes `!hash`. If the password is too long, only the sign is returned.
 */
export function hashPasswordModifier(modifier: Uint8Array, secrets: Secrets): string {
  const text = latin1(modifier);
  const sign = text.slice(0, 1);
  if (sign !== ">" && sign !== "<") return text;
  if (modifier.length - 1 > PASSWORD_BYTES_MAX) return sign;
  return (sign === ">" ? "#" : "!") + secrets.sha256Hex(modifier.subarray(1));
}

/** A rule for a command or category, which may be misspelled. */
const COMMAND_RULE = /^[+-]@?[a-z][a-z._|-]*$/;
/** A promotion ends a trial ACL SETUSER with this word, and expects it in the error. */
const PROMOTION_CHECK = "sherd-promotion-check";

/** Whether a modifier of ACL SETUSER may be shown. Anything that is not a rule may be a password without its `>`. */
export const isHarmlessRule = (text: string): boolean =>
  !/^[<>#!]/.test(text) &&
  (text === PROMOTION_CHECK ||
    COMMAND_RULE.test(text) ||
    DATABASE_RULE.test(text) ||
    new Rules().apply(text) === undefined);

/** Returns the user name in its stored form, or undefined if it is not a valid name. */
export function userName(bytes: Uint8Array): string | undefined {
  if (bytes.length === 0 || bytes.length > USER_NAME_BYTES_MAX) return undefined;
  const name = latin1(bytes);
  return FORBIDDEN_CHARACTERS.test(name) ? undefined : name;
}
