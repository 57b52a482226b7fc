import { expect, test } from "vitest";
import { silentLog } from "../log.ts";
import { planListening, type ListenOptions } from "./listen-options.ts";

test.each<[ListenOptions, boolean, string | undefined]>([
  [{}, false, "127.0.0.1"],
  [{ host: "localhost" }, false, "localhost"],
  [{ host: "0.0.0.0" }, true, "0.0.0.0"],
  [{ host: "127.0.0.1", listen: true }, true, undefined],
  [{ listen: "[fd00::5]" }, true, "fd00::5"],
])("%j has TLS: %s, and listens on %s", async (options, hasTls, host) => {
  expect(await planListening(options, silentLog)).toMatchObject({ hasTls, host });
});

test.each([
  ["atlas.example", "https://atlas.example:7422"],
  ["10.0.0.5:9000", "https://10.0.0.5:9000"],
  ["10.0.0.5:443", "https://10.0.0.5"],
  ["fd00::5", "https://[fd00::5]:7422"],
  ["[fd00::5]:9000", "https://[fd00::5]:9000"],
  ["https://atlas.example/", "https://atlas.example"],
])("a master on port 7422 advertises %s as %s", async (advertise, url) => {
  const plan = await planListening({ listen: true, advertise }, silentLog);
  expect(plan.advertise?.(7422)).toBe(url);
});

test.each<[ListenOptions, string]>([
  [{ listen: "7500" }, "--port"],
  [{ listen: "0.0.0.0:7500" }, "--port"],
  [{ listen: "" }, "omit it to listen on all addresses"],
  [{ listen: "10.0.0.5", host: "10.0.0.6" }, "Remove --host"],
  [{ listen: true, advertise: "http://atlas:7420" }, "https://host:port"],
  [{ listen: true, advertise: "atlas/skein" }, "https://host:port"],
  [{ listen: true, advertise: "localhost" }, "resolve it to themselves"],
  [{ listen: true, advertise: "0.0.0.0" }, "resolve it to themselves"],
  [{ advertise: "atlas" }, "Add --listen"],
  [{ listen: true, certFile: "a" }, "--key FILE"],
  [{ certFile: "a", keyFile: "b" }, "Add --listen"],
])("%j is refused with the advice %s", async (options, advice) => {
  await expect(planListening(options, silentLog)).rejects.toMatchObject({
    code: "usage",
    hint: expect.stringContaining(advice) as string,
  });
});
