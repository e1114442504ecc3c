/** Parses the arguments of GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS commands. */

import type { Position } from "../../../../geo/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { parseInteger, parseIntegerAtLeast } from "../collections/members.ts";
import { parseScore } from "../sorted-sets/score.ts";
import { parsePosition, parseUnit } from "./notation.ts";

type Args = readonly Uint8Array[];

export type SearchCommand =
  | "georadius"
  | "georadius_ro"
  | "georadiusbymember"
  | "georadiusbymember_ro"
  | "geosearch"
  | "geosearchstore";

/** Lengths are in meters. */
export type Area =
  | { readonly type: "circle"; readonly radius: number }
  | { readonly type: "box"; readonly width: number; readonly height: number }
  | { readonly type: "polygon"; readonly vertices: readonly Position[] };

const NOT_A_RADIUS = err("need numeric radius");
const NOT_A_WIDTH = err("need numeric width");
const NOT_A_HEIGHT = err("need numeric height");
const NEGATIVE_RADIUS = err("radius cannot be negative");
const NEGATIVE_SIDE = err("height or width cannot be negative");
const NOT_A_VERTEX_COUNT = err("invalid number of vertices");
const TOO_FEW_VERTICES = err("GEOSEARCH BYPOLYGON must have at least 3 vertices");
const COUNT_NOT_POSITIVE = err("COUNT must be > 0");
const ANY_WITHOUT_COUNT = err("the ANY argument requires COUNT argument");

export class Query {
  readonly source: Uint8Array;
  /** The key at which the result is stored, if any. */
  target: Uint8Array | undefined = undefined;
  /** The stored scores are distances instead of positions. */
  storesDistances = false;
  /** The center is this position or that of this member. A polygon has neither. */
  position: Position | undefined = undefined;
  member: Uint8Array | undefined = undefined;
  /** The constructor fails unless the arguments give an area. */
  area: Area | undefined = undefined;
  /** The unit of returned and stored distances, in meters. */
  unit = 1;
  /** 1 sorts the nearest member first, -1 the farthest, and 0 does not sort. */
  direction: 1 | 0 | -1 = 0;
  count: number = Number.POSITIVE_INFINITY;
  /** ANY: the search ends as soon as it has found `count` members. */
  takesAny = false;
  withDistance = false;
  withScore = false;
  withPosition = false;
  readonly #command: SearchCommand;
  readonly #args: Args;

  /** Throws a `ReplyError` if the arguments are invalid. */
  constructor(command: SearchCommand, args: Args) {
    this.#command = command;
    this.#args = args;
    this.source = arg(args, command === "geosearchstore" ? 1 : 0);
    for (let at = this.#readFixedArguments(); at < args.length; ) {
      const option = word(arg(args, at));
      at = this.#readFlag(option) ? at + 1 : this.#readOption(option, at + 1);
    }
    this.#checkCombination();
    // Without ANY, COUNT selects the nearest members.
    if (this.direction === 0 && Number.isFinite(this.count) && !this.takesAny) this.direction = 1;
  }

  /** Like the other `read` methods that take arguments, this returns the position after them. */
  #readFixedArguments(): number {
    const args = this.#args;
    switch (this.#command) {
      case "geosearch":
        return 1;
      case "geosearchstore":
        this.target = arg(args, 0);
        return 2;
      case "georadius":
      case "georadius_ro":
        this.position = parsePosition(args, 1);
        return this.#readCircle(3);
      default:
        this.member = arg(args, 1);
        return this.#readCircle(2);
    }
  }

  #readFlag(option: string): boolean {
    if (option === "withdist") this.withDistance = true;
    else if (option === "withhash") this.withScore = true;
    else if (option === "withcoord") this.withPosition = true;
    else if (option === "any") this.takesAny = true;
    else if (option === "asc") this.direction = 1;
    else if (option === "desc") this.direction = -1;
    else if (option === "storedist" && this.#command === "geosearchstore") this.storesDistances = true;
    else return false;
    return true;
  }

  #readOption(option: string, at: number): number {
    const value = this.#args[at] ?? throwSyntaxError();
    if (option === "count") {
      this.count = parseInteger(value);
      if (this.count <= 0) throw new ReplyError(COUNT_NOT_POSITIVE);
    } else if (this.#command.startsWith("geosearch")) return this.#readPlace(option, at);
    else if ((option === "store" || option === "storedist") && !this.#command.endsWith("_ro")) {
      this.target = value;
      this.storesDistances = option === "storedist";
    } else throwSyntaxError();
    return at + 1;
  }

  /** An option may be repeated, but not combined with one of its alternatives. */
  #readPlace(option: string, at: number): number {
    const args = this.#args;
    const left = args.length - at;
    const type = this.area?.type;
    if (option === "frommember" && this.position === undefined && type !== "polygon") {
      this.member = arg(args, at);
      return at + 1;
    }
    if (left < 2) throwSyntaxError();
    if (option === "fromlonlat" && this.member === undefined && type !== "polygon") {
      this.position = parsePosition(args, at);
      return at + 2;
    }
    if (option === "byradius" && (type ?? "circle") === "circle") return this.#readCircle(at);
    if (option === "bybox" && left >= 3 && (type ?? "box") === "box") return this.#readBox(at);
    if (option === "bypolygon" && !this.#hasCenter && (type ?? "polygon") === "polygon") return this.#readPolygon(at);
    return throwSyntaxError();
  }

  get #hasCenter(): boolean {
    return this.position !== undefined || this.member !== undefined;
  }

  #readCircle(at: number): number {
    const radius = parseScore(arg(this.#args, at), NOT_A_RADIUS);
    if (radius < 0) throw new ReplyError(NEGATIVE_RADIUS);
    this.unit = parseUnit(arg(this.#args, at + 1));
    this.area = { type: "circle", radius: radius * this.unit };
    return at + 2;
  }

  #readBox(at: number): number {
    const width = parseScore(arg(this.#args, at), NOT_A_WIDTH);
    const height = parseScore(arg(this.#args, at + 1), NOT_A_HEIGHT);
    if (width < 0 || height < 0) throw new ReplyError(NEGATIVE_SIDE);
    this.unit = parseUnit(arg(this.#args, at + 2));
    this.area = { type: "box", width: width * this.unit, height: height * this.unit };
    return at + 3;
  }

  #readPolygon(at: number): number {
    const args = this.#args;
    const length = parseIntegerAtLeast(arg(args, at), Number.MIN_SAFE_INTEGER, NOT_A_VERTEX_COUNT);
    const end = at + 1 + 2 * length;
    if (length < 3 || end > args.length) throw new ReplyError(TOO_FEW_VERTICES);
    this.area = { type: "polygon", vertices: Array.from({ length }, (_, n) => parsePosition(args, at + 1 + 2 * n)) };
    return end;
  }

  #checkCombination(): void {
    const command = this.#command;
    if (this.target !== undefined && (this.withDistance || this.withScore || this.withPosition)) {
      const subject = command === "geosearchstore" ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
      throw new ReplyError(err(`${subject} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`));
    }
    if (!this.#hasCenter && this.area?.type !== "polygon")
      throw new ReplyError(err(`exactly one of FROMMEMBER or FROMLONLAT can be specified for ${command}`));
    if (this.area === undefined)
      throw new ReplyError(err(`exactly one of BYRADIUS, BYBOX and BYPOLYGON can be specified for ${command}`));
    if (this.takesAny && !Number.isFinite(this.count)) throw new ReplyError(ANY_WITHOUT_COUNT);
  }
}
