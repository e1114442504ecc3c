import { USER_NAME_BYTES_MAX, USER_RULES_BYTES_MAX, USERS_BYTES_MAX, USERS_MAX, utf8Bytes } from "../../base/index.ts";
import { fromJson } from "./json.ts";
import type { UserInfo } from "./types.ts";

/** A change of users, as stored in an entry of the meta group. */
export interface UsersChange {
  /**
   * The version of the user list that the change is based on. The change is rejected if the current version differs.
   */
  readonly expected: number;
  readonly list: readonly UserInfo[];
}

export const encodeUsersChange = ({ expected, list }: UsersChange): Uint8Array =>
  utf8Bytes(JSON.stringify({ expected, list }));

/**
 * Returns undefined for invalid bytes. Callers must validate before proposing, because a replica that finds invalid
 * bytes in an entry can only stop.
 */
export function decodeUsersChange(bytes: Uint8Array): UsersChange | undefined {
  const plain = fromJson(bytes);
  if (typeof plain !== "object" || plain === null) return undefined;
  const { expected, list } = plain as Partial<Record<keyof UsersChange, unknown>>;
  if (!Number.isSafeInteger(expected) || (expected as number) < 0) return undefined;
  return isUserList(list) ? { expected: expected as number, list } : undefined;
}

/**
 * True for a list of users within the limits. The rules are not parsed, because versions of sherd may interpret them
 * differently.
 */
export function isUserList(plain: unknown): plain is readonly UserInfo[] {
  if (!Array.isArray(plain) || !plain.every(isUser)) return false;
  return new Set(plain.map(({ name }) => name)).size === plain.length && usersProblem(plain) === undefined;
}

/** Returns a message that names the limit that the list exceeds, or undefined if it is within all limits. */
export function usersProblem(list: readonly UserInfo[]): string | undefined {
  if (list.length > USERS_MAX) return `there may be at most ${USERS_MAX} users`;
  if (list.some(({ name }) => name.length > USER_NAME_BYTES_MAX)) {
    return `the name of a user may have at most ${USER_NAME_BYTES_MAX} bytes`;
  }
  if (list.some(({ rules }) => rules.length > USER_RULES_BYTES_MAX)) {
    return `the rules of a user may have at most ${USER_RULES_BYTES_MAX} bytes`;
  }
  const bytes = list.reduce((sum, { name, rules }) => sum + name.length + rules.length, 0);
  return bytes > USERS_BYTES_MAX ? `all users together may have at most ${USERS_BYTES_MAX} bytes of rules` : undefined;
}

function isUser(plain: unknown): plain is UserInfo {
  if (typeof plain !== "object" || plain === null) return false;
  const { name, rules } = plain as Partial<Record<keyof UserInfo, unknown>>;
  return typeof name === "string" && name !== "" && typeof rules === "string";
}
