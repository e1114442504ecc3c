/** A change that would make the cluster faster. It is not a problem, and affects neither health nor exit codes. */
export interface Advice {
  readonly kind:
    | "fewer-shards"
    | "more-shards"
    | "slot-order"
    | "proxy-order"
    | "connection-order"
    | "cluster-client-order";
  /** A description for people. Its wording may change between releases. */
  readonly text: string;
  readonly command: string;
  /** The path of the manual's section in the package. */
  readonly manual: string;
}
