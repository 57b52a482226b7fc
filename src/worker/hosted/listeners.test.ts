import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { SkeinError } from "../../protocol/errors.ts";
import { Listeners } from "./listeners.ts";

let lines: string[];
let listeners: Listeners;
beforeEach(() => {
  [lines, listeners] = [[], new Listeners()];
  vi.useFakeTimers();
  vi.spyOn(process.stderr, "write").mockImplementation((line) => lines.push(String(line)) > 0);
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

const warn = (message: string) => listeners.emit("problem", { kind: "warning", message });

test("a problem is printed as plain text, unless it has a listener", () => {
  warn("100%s \u001b[2Jlost\n[skein] forged");
  listeners.add("problem", () => {});
  warn("heard");
  expect(lines).toEqual(["[skein] 100%s \\u001b[2Jlost\n  [skein] forged\n"]);
});

test("a flood of one problem hides no other, and is counted", () => {
  for (let job = 0; job < 1_000; job++) warn(`Job a${job} is late.`);
  warn("The connection is lost.");
  vi.advanceTimersByTime(60_000);
  warn("Job b7 is late.");
  expect(lines).toEqual([
    "[skein] Job a0 is late.\n",
    "[skein] The connection is lost.\n",
    expect.stringContaining("Omitted 999 problems"),
    "[skein] Job b7 is late.\n",
  ]);
});

test("a worker that closes counts the omitted problems immediately, and only once", () => {
  for (let job = 0; job < 3; job++) warn(`Job a${job} is late.`);
  listeners.flush();
  expect(lines.slice(1)).toEqual([expect.stringContaining("Omitted 2 problems")]);
  vi.advanceTimersByTime(60_000);
  expect(lines).toHaveLength(2);
});

test("a printed problem contains no secret of the environment", () => {
  vi.stubEnv("MAIL_PASSWORD", "correct-horse-7");
  warn('The step "login correct-horse-7" is late.');
  expect(lines).toEqual(['[skein] The step "login ***" is late.\n']);
});

test("a problem's message has the remedy of its error, once", () => {
  const error = new SkeinError("conflict", "It was drained.", { hint: "Call start again." });
  listeners.report("stopped", error.message, error);
  listeners.report("warning", `${error.message} ${error.hint}`, error);
  expect(lines).toEqual(Array(2).fill("[skein] It was drained. Call start again.\n"));
});

test("each kind has its own limit", () => {
  for (let length = 1; length < 100; length++) warn("x".repeat(length));
  listeners.emit("problem", { kind: "stopped", message: "The worker has stopped." });
  expect(lines.slice(10)).toEqual(["[skein] The worker has stopped.\n"]);
});

test("a problem whose listener throws is printed", async () => {
  listeners.add("problem", () => Promise.reject(new Error("no logger")));
  warn("lost");
  await vi.advanceTimersByTimeAsync(0);
  expect(lines.join("")).toMatch(/lost.*no logger/s);
});
