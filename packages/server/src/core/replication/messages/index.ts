/** messages: the encoding of messages between nodes (docs/formats/messages.md). `transport/` transports them. */
export * from "./messages.ts";
