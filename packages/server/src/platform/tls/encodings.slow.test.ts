import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { savedWays } from "../testing/saved-ways.ts";
import { readCertificate } from "./certificate.ts";
import { TestAuthority } from "./testing/authority.ts";

test("certificates and keys load the same in every encoding and line ending", async () => {
  const authority = await TestAuthority.create();
  const good = await authority.issue("good");
  const { fingerprint } = await readCertificate(good, "node", Date.now());
  for (const part of ["cert", "key", "ca"] as const) {
    const text = readFileSync(good[part], "utf8").replaceAll("\r\n", "\n");
    const indented = text.replace(/^/gm, "  ");
    // OpenSSL can write a text dump above a certificate, with names in any encoding.
    const explained = Buffer.from(`subject=O = Müller\n${text}`, "latin1");
    for (const [way, bytes] of [...savedWays(text), ["indented", indented], ["explained", explained]] as const) {
      const files = { ...good, [part]: authority.write("saved.pem", bytes) };
      expect((await readCertificate(files, "node", Date.now())).fingerprint, `${part}: ${way}`).toBe(fingerprint);
    }
  }
});
