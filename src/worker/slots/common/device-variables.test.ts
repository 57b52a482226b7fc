import { afterEach, expect, test, vi } from "vitest";
import type { DeviceLease } from "../executor.ts";
import { deviceVariables } from "./device-variables.ts";

afterEach(() => vi.unstubAllEnvs());

test.each([
  ["2,3", ["2", "3"], "1"],
  ["4,5,6,7", ["0", "3"], "3"],
])("with ROCR_VISIBLE_DEVICES=%s and the GPUs %j, HIP knows GPU 3 as %s", (list, gpu, number) => {
  vi.stubEnv("ROCR_VISIBLE_DEVICES", list);
  const own = { gpu: ["3"] };
  const lease: DeviceLease = { names: own, visible: own, ending() {}, release() {} };
  expect(deviceVariables({ gpu }, lease)).toMatchObject({
    CUDA_VISIBLE_DEVICES: "3",
    HIP_VISIBLE_DEVICES: number,
  });
});
