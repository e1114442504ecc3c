import type { NodeSummary } from "../../status/status-summary.ts";

/** Enough hex digits to compare with the output of `sha256sum`. */
const DIGEST_DIGITS = 12;

/** Shows the cluster's first expiry, and which nodes have loaded which CA file. */
export function certificateLines(nodes: readonly Pick<NodeSummary, "name" | "certificates">[]): string[] {
  const all = nodes.flatMap(({ name, certificates = [] }) => certificates.map((one) => ({ name, ...one })));
  const [first] = all.toSorted((left, right) => left.expiry.notAfterMs - right.expiry.notAfterMs);
  if (first === undefined) return [];
  const namesByFile = new Map<string, string[]>();
  for (const { name, ports, caSha256 } of all) {
    if (caSha256 === undefined) continue;
    const what = `CA file for ${ports}: SHA-256 ${caSha256.slice(0, DIGEST_DIGITS)}`;
    namesByFile.set(what, [...(namesByFile.get(what) ?? []), name]);
  }
  const { subject, file, notAfterMs } = first.expiry;
  return [
    "",
    `First certificate to expire: "${subject}" in ${file} on ${first.name}, at ${new Date(notAfterMs).toISOString()}.`,
    ...[...namesByFile].map(([what, names]) => `${what} on ${names.join(", ")}.`).sort(),
  ];
}
