/** The lab's hosts, with the addresses that the manual uses. */
export const ADDRESSES = {
  a: "10.0.0.1",
  b: "10.0.0.2",
  c: "10.0.0.3",
  d: "10.0.0.4",
  app: "10.0.0.10",
  billing: "10.0.0.11",
  operator: "10.0.0.20",
} as const;

export type Host = keyof typeof ADDRESSES;

/** The address of the lab's switch, and the port at which it serves S3. */
export const S3 = { host: "10.0.0.100", port: 9000 } as const;
