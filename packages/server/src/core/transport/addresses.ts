import type { NodeInfo } from "../replication/cluster/index.ts";

export const hasSamePeerAddress = ({ addresses: left }: NodeInfo, { addresses: right }: NodeInfo): boolean =>
  left.host === right.host && left.peerPort === right.peerPort;
