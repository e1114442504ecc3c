import { expect, onTestFinished, test } from "vitest";
import { connect } from "./connect.ts";
import { FakeServer, OK, slotsReply } from "./testing/fake-server.ts";

test.each([
  "sherd://localhost?password=secret@SERVER",
  "sherd://localhost,me:secret@SERVER",
  "sherd://me:secret@SERVER,me:secret@SERVER",
  "sherd://:secret%@SERVER",
  "sherd://SERVER,me:secret",
  "http://:secret@SERVER",
])("%s is refused without showing the password", async (url) => {
  const server = await FakeServer.start(() => slotsReply());
  onTestFinished(() => server.stop());
  const connecting = connect(url.replaceAll("SERVER", `127.0.0.1:${server.port}`));
  await expect(connecting).rejects.toThrow(RangeError);
  await expect(connecting).rejects.toThrow(/^The URL (?!.*secret)/);
});

test("a word before the @ is a user, and the error shows where the password goes", async () => {
  let isKnown = false;
  const server = await FakeServer.start(([name, , password]) => {
    isKnown ||= password === "s@cret";
    return name === "AUTH" ? OK : isKnown ? slotsReply() : "-NOAUTH Authentication required.\r\n";
  });
  onTestFinished(() => server.stop());
  await expect(connect(`redis://secret@127.0.0.1:${server.port}`)).rejects.toThrow("sherd://:password@host");
  (await connect(`valkey://:s@cret@127.0.0.1:${server.port}`)).destroy();
});
