import { describe, expect, test, vi } from "vitest";
import type { Request } from "../../../core/machine.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { Inbox } from "./inbox.ts";

const request: Request = { kind: "cancelJob", job: 1, reason: "cancelled" };
const retryable = { code: "stalled", retryAfter: 1 };

function holding(bytes: number) {
  const clock = new HandClock();
  const inbox = new Inbox(
    clock,
    () => true,
    () => undefined,
  );
  const done = vi.fn<(answer: object) => void>();
  inbox.push({ request, bytes, since: clock.now(), done });
  inbox.expelOld();
  return { clock, inbox, done };
}

describe("while no master leads (L9)", () => {
  test("a request is held for a limited time, and then gets a retryable error", () => {
    const { clock, inbox, done } = holding(100);
    clock.pass(limits.heldMs);
    expect(done).not.toHaveBeenCalled();
    clock.pass(limits.heldMs / 10);
    expect(done.mock.calls).toMatchObject([[retryable]]);
    expect(inbox.bytes).toBe(0);
  });

  test("a request that exceeds the limit on held bytes gets a retryable error", () => {
    const { inbox } = holding(limits.heldBytesMax - 100);
    expect(inbox.whyNotHeld(request, 100, undefined)).toBeUndefined();
    expect(inbox.whyNotHeld(request, 101, undefined)).toMatchObject(retryable);
  });
});
