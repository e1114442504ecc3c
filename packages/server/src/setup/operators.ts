/** The people who administer the cluster under their own names. Their folders have no secret but their own. */
import { existsSync, readdirSync } from "node:fs";
import { checkNewName, invalid, OPERATOR, RESERVED_USERS } from "./names.ts";
import { operatorPath, type Setup } from "./operator-record.ts";
import { readSetupFile, replaceFile } from "./private-files.ts";
import { aclLine, newPassword } from "./users.ts";

/** This file has one name in each line. */
const LIST = "operators";
/** Together with the clients, this stays below the cluster's limit of 1,000 users. */
const OPERATORS_MAX = 200;

export function operatorsOf(setup: Setup): string[] {
  const path = operatorPath(setup, LIST);
  const names = existsSync(path) ? (readSetupFile(path).match(/\S+/g) ?? []) : [];
  for (const name of names) checkNewName(name, [OPERATOR], path);
  return names;
}

/** Throws SHERD_CONFIG_INVALID unless the person is listed already, or can be added. */
export function checkOperator(setup: Setup, name: string): void {
  const listed = operatorsOf(setup);
  if (listed.includes(name)) return;
  const folders = [
    ...setup.cluster.nodes.map((node) => node.name),
    ...setup.retired,
    ...setup.clients,
    ...readdirSync(setup.directory),
  ];
  checkNewName(name, [...RESERVED_USERS, ...listed, ...folders], "add-operator");
  if (listed.length >= OPERATORS_MAX) throw invalid(`add-operator: a setup has at most ${OPERATORS_MAX} operators.`);
}

/** Always creates a new password, so that a name that comes back does not revive the password of a deleted user. */
export function recordOperator(setup: Setup, name: string): void {
  replaceFile(operatorPath(setup, "passwords", name), `${newPassword()}\n`);
  const names = new Set([...operatorsOf(setup), name]);
  replaceFile(operatorPath(setup, LIST), [...names].map((one) => `${one}\n`).join(""));
}

/** Returns the modifiers of ACL SETUSER for a person, who has the permissions of `operator`. */
export const operatorRules = (password: string): string[] => aclLine(OPERATOR, password).trim().split(" ").slice(2);
