/** In these scenarios, the nodes must work around a fault between them while it lasts. */
import { setTimeout as sleep } from "node:timers/promises";
import { PEER_SILENCE_MS } from "../../../packages/server/src/core/transport/limits.ts";
import { carriesLargeValues, servesEverything, withHistories } from "./checks.ts";
import { measure, PORTS, type Scenario, until } from "./lab.ts";
import { between, sentTo } from "./router.ts";

/**
 * The nodes have closed their silent connections after this time. Until then, the messages may still flow on those that
 * the node behind the closed port has dialed.
 */
const NOTICED_MS = PEER_SILENCE_MS + 1_500;

export const closedPeerPort: Scenario = {
  run: (lab) =>
    withHistories(lab, async () => {
      await until("node-1 to lead", () => lab.leadsShard("node-1"));
      lab.router.drop(`${sentTo("node-1")} tcp dport ${PORTS.peerPort}`);
      const served = sleep(NOTICED_MS).then(() => servesEverything(lab, lab.hostsExcept("node-1")));
      await measure("the other nodes serve everything", served);
    }),
};

export const brokenLink: Scenario = {
  run: (lab) =>
    withHistories(lab, async () => {
      lab.router.drop(...between("node-1", "node-2"));
      await measure("all nodes serve everything", servesEverything(lab));
      await carriesLargeValues(lab, "node-1", "node-2");
      await carriesLargeValues(lab, "node-2", "node-1");
    }),
};
