import type { Router } from "@sherd/testkit";
import type { Servers } from "./servers.ts";
import { startSherd } from "./sherd.ts";
import { startValkey } from "./valkey.ts";

interface System {
  readonly title: string;
  start(router: Router, data: string): Promise<Servers>;
}

export type SystemName = "valkey" | "wait" | "direct" | "proxy";

/** The systems, by their names in `--only`, in the order of the tables. */
export const SYSTEMS: Readonly<Record<SystemName, System>> = {
  valkey: { title: "Valkey", start: (router, data) => startValkey(router, data, false) },
  wait: { title: "Valkey with `WAIT`", start: (router, data) => startValkey(router, data, true) },
  direct: { title: "sherd without the proxy", start: (router, data) => startSherd(router, data, false) },
  proxy: { title: "sherd through the proxy", start: (router, data) => startSherd(router, data, true) },
};
