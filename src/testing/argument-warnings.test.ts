import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import { warningChannelName, type CallWarning } from "../protocol/calls/warn-caller.ts";
import { defineTask } from "../sdk/index.ts";
import { runTask } from "./index.ts";

let warnings: string[] = [];

function note(message: unknown): void {
  const warning = message as CallWarning;
  warnings.push(warning.text);
  warning.attempt = { task: "", report() {} };
}

beforeEach(() => {
  warnings = [];
  subscribe(warningChannelName, note);
});
afterEach(() => void unsubscribe(warningChannelName, note));

const invoice = defineTask({ name: "invoice", run: () => "real" });
const order = defineTask({
  name: "order",
  async run(_: null, ctx) {
    await ctx.waitFor("paid", { timeout: "1d" });
    return ctx.invoke("bill", invoice, null);
  },
});

test("runTask warns about a misspelled event or stub", async () => {
  await runTask(order, null, { events: { payed: 1 }, children: { invoise: () => "stub" } });
  expect(warnings).toEqual([
    expect.stringMatching(/"payed".*Did you mean "paid"/),
    expect.stringMatching(/"invoise".*Did you mean "invoice"/),
  ]);
});

test("it accepts events and stubs that only another branch uses", async () => {
  await runTask(order, null, { events: { paid: 1, returned: 1 }, children: { refund: () => 1 } });
  expect(warnings).toEqual([]);
});

test("an unsafe integer in an event causes a warning", async () => {
  await runTask(order, null, { events: { paid: { id: 2 ** 60 } } });
  expect(warnings[0]).toContain('The event "paid" has an unsafe integer in the field "id"');
});

test("a producer warns about a signal that it cannot copy", async () => {
  const run = () => createProducer().enqueueMany([], new AbortController());
  await runTask(defineTask({ name: "fan-out", run }), null);
  expect(warnings).toEqual([expect.stringContaining("ignores an inherited signal")]);
});
