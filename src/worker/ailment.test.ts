import { expect, test } from "vitest";
import { ailmentOf } from "./ailment.ts";

test.each([
  [
    "its process could not be started: spawn /opt/node 20/bin/node ENOENT",
    "/opt/node 20/bin/node is gone; start the worker again with the Node that is there",
  ],
  [
    "a command's folder could not be made: Error: ENOSPC: no space left on device, mkdir '/d/slots/4-ab/a1'",
    "its disk is full, or has no inodes left",
  ],
  [
    "its process was killed by SIGABRT: node[18411]: pthread_create: Resource temporarily unavailable",
    "no more processes can be started there (ulimit -u, or memory)",
  ],
])("%s", (reason, said) => {
  expect(ailmentOf(reason)).toBe(said);
});

test("what is not known is told as it is, alike for every slot", () => {
  const reasonOf = (slot: string) =>
    `EACCES: permission denied, mkdir '/data/slots/${slot}'\n at x`;
  expect(ailmentOf(reasonOf("-1-0a1b"))).toBe("EACCES: permission denied, mkdir '/data/slots");
  expect(ailmentOf(reasonOf("-2-ffff"))).toBe(ailmentOf(reasonOf("-1-0a1b")));
});
