import { expect, test } from "vitest";
import { dataLimitsOf, limitWords } from "./limit-flags.ts";
import { checkWorkerAddress } from "./run-worker.ts";

test("sizes and rates have units, except for 0", () => {
  const limits = { dataBytesMax: 0, dataBytesPerSecond: 1e8 };
  expect(dataLimitsOf({ dataMax: "0", dataRate: "100MB/s" })).toEqual(limits);
  expect(limitWords({ dataMax: "2GiB" })).toEqual(["--data-max", "2GiB"]);
  expect(() => limitWords({ dataMax: "200" })).toThrow('--data-max: "200" is not a valid size.');
  expect(() => limitWords({ dataRate: "0" })).toThrow("too slow");
});

const check = (advertise: string) =>
  checkWorkerAddress({ advertise, pool: "default", logLevel: "info" });

test("a worker advertises a host, with or without a port", async () => {
  for (const right of ["atlas", "10.0.0.6:7421", "fd00::5", "[fd00::5]:1"]) await check(right);
  for (const wrong of ["", "https://atlas", "atlas:0", "atlas:70000", "0.0.0.0", "::"]) {
    await expect(check(wrong)).rejects.toThrow("is not a valid address to advertise");
  }
});

test("a rate in bits is refused, because it would be read as eight times as much", () => {
  expect(() => limitWords({ dataRate: "100Mb/s" })).toThrow("in bits, not bytes");
  expect(limitWords({ dataRate: "100MBps" })).toEqual(["--data-rate", "100MBps"]);
});
