import inspector from "node:inspector";
import { expect, onTestFinished, test, vi } from "vitest";
import { heartbeatWhileInspected } from "./inspector-heartbeats.ts";

test("an inspector that is open from the start is reported before the first attempt", async () => {
  const url = vi.spyOn(inspector, "url").mockReturnValue("ws://127.0.0.1:9229/id");
  onTestFinished(() => url.mockRestore());
  const send = vi.fn<(message: unknown) => void>();
  using _heartbeats = heartbeatWhileInspected({ send }, () => true);
  await expect
    .poll(() => send, { timeout: 5_000 })
    .toHaveBeenCalledWith({ kind: "inspector", isOpen: true });
});
