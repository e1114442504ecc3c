/** Reads the reply of ACL LIST. Returns the hashes of the passwords of each user, or only NO_PASSWORD. */
export function passwordsIn(reply: unknown): Map<string, string[]> {
  return new Map(
    (reply as Uint8Array[]).flatMap((line) => {
      const [, name = "", ...rules] = Buffer.from(line).toString("latin1").split(" ");
      const hashes = rules.filter((rule) => rule.startsWith("#")).map((rule) => rule.slice(1));
      return [[name, rules.includes(NO_PASSWORD) ? [NO_PASSWORD] : hashes] as const];
    }),
  );
}

export const NO_PASSWORD = "nopass";
