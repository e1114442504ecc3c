import { expect, test } from "vitest";
import { TestAuthority } from "../platform/tls/testing/authority.ts";
import { exitCodeOf } from "./exit-code.ts";
import { EXIT_FAILED, EXIT_REFUSED } from "./supervision.ts";
import { NodeTls } from "./tls.ts";

const HOUR_MS = 3_600_000;

test.for([
  { what: "is not valid yet", field: "notBeforeMs", hours: 1, code: EXIT_FAILED },
  { what: "has expired", field: "notAfterMs", hours: -1, code: EXIT_REFUSED },
])("a certificate that $what ends the start with $code", async ({ field, hours, code }) => {
  const files = await (await TestAuthority.create()).issue("node", { [field]: Date.now() + hours * HOUR_MS });
  const error = await NodeTls.open({ peers: files }, () => {}).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "SHERD_TLS_CERTIFICATE" });
  expect(exitCodeOf(error)).toBe(code);
});
