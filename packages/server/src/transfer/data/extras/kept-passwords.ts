/** A backup or an export may be of any age, so its users must not bring back a password that the target has removed. */
import { latin1Bytes, utf8 } from "../../../core/base/index.ts";
import { isClusterOfInit } from "../../../daemon/stamp-user.ts";

const isPassword = (rule: string): boolean => /^[#>]/.test(rule) || rule === "nopass";
const isSwitch = (rule: string): boolean => rule === "on" || rule === "off";
const loginOf = (rules: readonly string[]): string =>
  [rules.includes("on"), ...rules.filter(isPassword).toSorted()].join();

function parsed(line: string): [name: string, rules: string[]] {
  const [, name = "", ...rules] = line.split(" ");
  return [name, rules];
}

/**
 * Takes and returns lines of ACL LIST. A user of the target keeps its passwords, and stays off. In a cluster of `sherd init`,
 * a missing user gets no password: it may have been deleted, or the setup may have rotated it in an earlier cluster.
 */
export function withKeptPasswords(
  given: readonly string[],
  inForce: readonly string[],
): { readonly lines: string[]; readonly warnings: string[] } {
  const present = new Map(inForce.map(parsed));
  const hasSetup = isClusterOfInit([...present.keys()]);
  const [kept, without]: [string[], string[]] = [[], []];
  const lines = given.map((line) => {
    const [name, rules] = parsed(line);
    const found = present.get(name);
    if (found === undefined ? !hasSetup : found.includes("nopass") && found.includes("on")) return line;
    const isOn = rules.includes("on") && found?.includes("off") !== true;
    const login = [isOn ? "on" : "off", ...(found ?? []).filter(isPassword)];
    if (loginOf(login) === loginOf(rules)) return line;
    (found === undefined ? without : kept).push(utf8(latin1Bytes(name)));
    return ["user", name, ...login, ...rules.filter((rule) => !isPassword(rule) && !isSwitch(rule))].join(" ");
  });
  const warnings = [
    kept.length > 0 && `these users keep the target's passwords, and stay off if they were: ${kept.join(", ")}.`,
    without.length > 0 &&
      `these users get no password, because theirs may have been removed since: ${without.join(", ")}. Give new ones to those that you need, with \`sherd setup rotate\` or ACL SETUSER.`,
  ];
  return { lines, warnings: warnings.filter((warning) => warning !== false) };
}
