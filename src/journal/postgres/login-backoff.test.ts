import { expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { LoginBackoff } from "./login-backoff.ts";

const refusal = Object.assign(new Error("password authentication failed"), { code: "28P01" });

/** Three connections to a server that fails each login `refusals` times. */
function serverWith(error: Error, refusals = 1) {
  const clock = new HandClock();
  const backoff = new LoginBackoff(clock);
  const failedAt: number[] = [];
  const logIn = (password: string) =>
    backoff.run({ password }, async (onRefusal) => {
      if (password === "right") return "connected";
      for (let count = 0; count < refusals; count++) {
        if (error === refusal) onRefusal();
        failedAt.push(clock.now());
      }
      throw error;
    });
  const poll = async (seconds: number) => {
    for (let second = 0; second < seconds; second++, clock.pass(1_000))
      await Promise.allSettled([1, 2, 3].map(() => logIn("wrong")));
  };
  return { clock, backoff, failedAt, logIn, poll };
}

test.for([1, 2, 4])(
  "if each login is refused %i times, no 150 s have more than five refusals, and logins continue",
  async (refusals) => {
    const { failedAt, poll } = serverWith(refusal, refusals);
    await poll(1_000);
    for (const from of failedAt)
      expect(failedAt.filter((at) => at >= from && at < from + 150_000).length).toBeLessThan(6);
    expect(failedAt.at(-1)).toBeGreaterThan(850_000);
  },
);

test("a call during the wait gets the refusal, and changed credentials end the wait", async () => {
  const { failedAt, logIn, poll } = serverWith(refusal);
  await poll(100);
  await expect(logIn("wrong")).rejects.toBe(refusal);
  expect(failedAt).toEqual([0, 2_000, 10_000, 42_000, 82_000]);
  expect(await logIn("right")).toBe("connected");
});

test.for(["ECONNREFUSED", "53300", "57P03", "ERR_TLS_CERT_ALTNAME_INVALID"])(
  "%s is not a refused login, and causes no wait",
  async (code) => {
    const { failedAt, poll } = serverWith(Object.assign(new Error(code), { code }));
    await poll(10);
    expect(failedAt).toHaveLength(30);
  },
);

test("a login that hangs delays the next one by only a second", async () => {
  const { clock, backoff, logIn } = serverWith(refusal);
  void backoff.run({ password: "right" }, () => new Promise(() => {}));
  const next = logIn("right");
  clock.pass(1_000);
  expect(await next).toBe("connected");
});
