/** Positions and distances in arguments and replies. */

import { LATITUDE_MAX, LONGITUDE_MAX, METERS_PER_UNIT, type Position } from "../../../../geo/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array, bulkAscii } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { parseScore } from "../sorted-sets/score.ts";

const UNKNOWN_UNIT = err("unsupported unit provided. please use M, KM, FT, MI");

/** Returns the length of the unit in meters. */
export function parseUnit(text: Uint8Array): number {
  const meters = METERS_PER_UNIT.get(word(text));
  if (meters === undefined) throw new ReplyError(UNKNOWN_UNIT);
  return meters;
}

const degreesText = (value: number): string => (Number.isFinite(value) ? value.toFixed(6) : value > 0 ? "inf" : "-inf");

/** Parses `longitude latitude` at position `at`. */
export function parsePosition(args: readonly Uint8Array[], at: number): Position {
  const longitude = parseScore(arg(args, at));
  const latitude = parseScore(arg(args, at + 1));
  if (Math.abs(longitude) > LONGITUDE_MAX || Math.abs(latitude) > LATITUDE_MAX)
    throw new ReplyError(err(`invalid longitude,latitude pair ${degreesText(longitude)},${degreesText(latitude)}`));
  return { longitude, latitude };
}

const COORDINATE_DECIMALS = 17;
const coordinate = (value: number): Reply => ({ type: "double", value, decimals: COORDINATE_DECIMALS });

export const positionReply = ({ longitude, latitude }: Position): Reply =>
  array([coordinate(longitude), coordinate(latitude)]);

export const distanceReply = (distance: number): Reply => bulkAscii(distance.toFixed(4));
