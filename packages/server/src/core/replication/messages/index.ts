/** messages: the encoding of messages between nodes (docs/formats/messages.md). `peer/` transports them. */
export * from "./messages.ts";
