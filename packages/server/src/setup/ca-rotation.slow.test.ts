import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { beginCaRotation, type CaRound, recordCaRound } from "./ca-rotation.ts";
import { parseHosts } from "./hosts.ts";
import { createSetup, derive } from "./operations.ts";

const STEMS = ["a/node", "a/backup", "app/proxy", "operator/operator"];

test.for([1, 2, 3] as const)("a rotation that begins again in round %i leaves no key and no CA", async (leaksIn) => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-ca-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const context = { directory, nowMs: Date.now(), warn() {} };
  const { setup } = await createSetup(context, parseHosts("a=10.0.0.1", ""), { location: "/srv/b", variables: {} });
  const read = (name: string): string => readFileSync(join(directory, name), "utf8");
  const trusted = (): string[] => read("a/ca.pem").split(/(?<=END CERTIFICATE-----\n)/);
  const keys = (): string[] => [...STEMS, "operator/ca"].map((stem) => read(`${stem}.key`));
  const accepts = (authorities: string[], certificate: string): boolean =>
    authorities.some((one) => new X509Certificate(certificate).verify(new X509Certificate(one).publicKey));
  const rotateUntil = async (last: CaRound): Promise<void> => {
    for (const round of ([1, 2, 3] as const).slice(0, last)) {
      const [authorities, certificate] = [trusted(), read("a/node.pem")];
      if (round === 1) await beginCaRotation(setup, context.nowMs);
      else recordCaRound(setup, round);
      await derive(setup, context, false);
      // A host that has the round must work with one that still has the previous round.
      expect([accepts(authorities, read("a/node.pem")), accepts(trusted(), certificate)]).toEqual([true, true]);
    }
  };
  await rotateUntil(leaksIn);
  const leaked = [...keys(), ...trusted()];
  await rotateUntil(3);
  expect([...keys(), ...trusted()].filter((text) => leaked.includes(text))).toEqual([]);
});
