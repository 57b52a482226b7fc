import { expect, test } from "vitest";
import { checkOffer } from "../../worker/options.ts";
import { devicesOf, deviceWords } from "./device-flag.ts";

const numbers = (length: number) => Array.from({ length }, (_, i) => String(i));

test("--device may be repeated, and names may be paths and ids", () => {
  const device = ["gpu=0,GPU-8f6d", "port=/dev/ttyUSB0", "gpu=7", `key=${numbers(64).join()}`];
  expect(devicesOf({ device })).toEqual({
    gpu: ["0", "GPU-8f6d", "7"],
    port: ["/dev/ttyUSB0"],
    key: numbers(64),
  });
});

test.each([
  ["is missing a kind or device names", ["gpu"]],
  ["is missing a kind or device names", ["gpu="]],
  ['"" is not a valid device kind', ["=0"]],
  ['"cpu" is not a valid device kind', ["cpu=0,1"]],
  ['"" is not a valid device name', ["gpu=0,"]],
  ['"fpga=a" is not a valid device name', ["gpu=0,fpga=a"]],
  ["gpu 0 is listed twice", ["gpu=0,1", "gpu=0"]],
  ["share the variable SKEIN_DEVICES_A_B", ["a-b=0", "a.b=1"]],
  ["gpu has 65", [`gpu=${numbers(65).join()}`]],
  ["at most 64 device kinds", numbers(65).map((n) => `k${n}=0`)],
])("bad devices are a usage error: %s", (words, device) => {
  const error = { code: "usage", message: expect.stringContaining(words) };
  expect(() => devicesOf({ device })).toThrow(expect.objectContaining(error));
});

test("an amount may repeat the number of devices, but not contradict it", () => {
  const offer = (gpu: number) => () =>
    checkOffer({ id: "w", amounts: { gpu }, devices: { gpu: ["0"] } });
  expect(offer(1_000)).not.toThrow();
  expect(offer(4_000)).toThrow("does not match its device count");
});

test("skein up gives no device to two workers", () => {
  expect(deviceWords({ device: ["gpu=0"], workers: 1 })).toEqual(["--device", "gpu=0"]);
  expect(() => deviceWords({ device: ["gpu=0"], workers: 2 })).toThrow("exactly one worker");
});

test.each([
  ["gpu=0,1", { CUDA_VISIBLE_DEVICES: "2,3" }, "gpu 0"],
  ["gpu=2,4", { HIP_VISIBLE_DEVICES: "2,3" }, "gpu 4"],
  ["gpu=4,5", { ROCR_VISIBLE_DEVICES: "2,3" }, "gpu 4"],
  ["gpu=1,2", { ROCR_VISIBLE_DEVICES: "2,3" }, "gpu 1"],
  ["gpu=0", { CUDA_VISIBLE_DEVICES: "" }, "gpu 0"],
  ["fpga=b", { SKEIN_DEVICES_FPGA: "a" }, "fpga b"],
])("--device %s is refused with %j", (text, env, outside) => {
  expect(() => devicesOf({ device: [text] }, env)).toThrow(`${outside} is outside`);
});

test("a worker may offer a part of its allocation, and devices of other kinds", () => {
  const devices = devicesOf({ device: ["gpu=3", "fpga=0"] }, { CUDA_VISIBLE_DEVICES: "2, 3" });
  expect(devices).toEqual({ gpu: ["3"], fpga: ["0"] });
});

test.each(["gpu=2,3", "gpu=0,1"])("--device %s names the two GPUs of AMD's runtime", (text) => {
  expect(() => devicesOf({ device: [text] }, { ROCR_VISIBLE_DEVICES: "2,3" })).not.toThrow();
});
