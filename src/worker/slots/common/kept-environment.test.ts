import { expect, test } from "vitest";
import { keptEnvironment } from "./kept-environment.ts";

test("a command sees the GPUs, libraries, certificates and proxies of its worker, and no secrets", () => {
  const kept = {
    PATH: "/bin",
    CUDA_VISIBLE_DEVICES: "1",
    NVIDIA_VISIBLE_DEVICES: "all",
    HIP_VISIBLE_DEVICES: "0",
    LD_LIBRARY_PATH: "/opt/lib",
    SSL_CERT_FILE: "/etc/ca.pem",
    NODE_EXTRA_CA_CERTS: "/etc/ca.pem",
    https_proxy: "http://proxy:3128",
    NO_PROXY: "localhost",
  };
  const others = {
    AWS_SECRET_ACCESS_KEY: "x",
    NODE_OPTIONS: "--inspect",
    HTTP_PROXY: "http://me:secret@proxy:3128",
  };
  expect(keptEnvironment({ ...kept, ...others })).toEqual(kept);
});

test("what an operator names is passed on, whatever it is", () => {
  const env = { SKEIN_PASS_ENV: "LICENSE_SERVER, HTTP_PROXY", LICENSE_SERVER: "l1", OTHER: "1" };
  expect(keptEnvironment({ ...env, HTTP_PROXY: "http://me:secret@proxy" })).toEqual({
    LICENSE_SERVER: "l1",
    HTTP_PROXY: "http://me:secret@proxy",
  });
});
