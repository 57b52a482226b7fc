import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SkeinError } from "../errors.ts";
import { checkServiceName, parseRoute, routeText, serviceNameProblem } from "./names.ts";

describe("the name of a service", () => {
  it.each(["web", "db", "api-v2", "3d", "cafe-app", "a".repeat(63)])("may be %s", (name) => {
    expect(serviceNameProblem(name)).toBeUndefined();
  });

  it.each(["", "Web", "my_app", "a.b", "web@3", "-a", "a-", "a/b", "web\n", "x".repeat(64)])(
    "cannot be %j, which is not a label of a host name",
    (name) => expect(serviceNameProblem(name)).toContain("lower-case letters"),
  );

  it.each(["cafe", "1234", "facade"])("cannot be %s, which looks like a job's id", (name) => {
    expect(serviceNameProblem(name)).toContain("job id prefix");
  });

  it.each([
    ["My_App", "my-app"],
    ["cafe", "cafe-app"],
    ["€", "web"],
  ])("%s is refused with the suggestion %s", (name, better) => {
    const hint = `Choose another name, such as --name ${better}.`;
    expect(() => checkServiceName(name)).toThrow(expect.objectContaining({ hint }));
  });
});

describe("a route", () => {
  it.each([
    ["/", "", "/", "/"],
    ["/api/", "", "/api", "/api"],
    ["API.Localhost", "api.localhost", "/", "api.localhost"],
    ["example.com/", "example.com", "/", "example.com"],
    ["10.0.0.1/V1/a%20b", "10.0.0.1", "/V1/a%20b", "10.0.0.1/V1/a%20b"],
    ["/.well-known", "", "/.well-known", "/.well-known"],
  ])("%s has the host %j and the path %s", (text, host, path, shown) => {
    expect(parseRoute(text)).toEqual({ host, path });
    expect(routeText({ host, path })).toBe(shown);
    expect(parseRoute(shown)).toEqual({ host, path });
  });

  it.each([
    ["", "empty"],
    ["https://example.com/", 'Remove "https://"'],
    ["localhost:8080/api", "port"],
    ["*.example.com", "wildcard"],
    ["/api/*", "wildcard"],
    ["bücher.example", "ASCII"],
    ["a..b", "ASCII"],
    ["/.skein", "gateway"],
    ["example.com/.skein/ready", "gateway"],
    ["/a?b=1", "query"],
    ["//", '"//"'],
    ["/a/../b", '"/../"'],
    ["/a b", "%20"],
    ["/a\n", "%20"],
  ])("%j is refused", (text, reason) => {
    expect(() => parseRoute(text)).toThrow(reason);
  });
});

describe("any text", () => {
  const piece = fc.constantFrom(
    ..."a B - . .. / / /v1 %20 %2e %2E%2e % * : 80 ? é .skein".split(" "),
    " ",
  );
  const text = fc.array(piece, { maxLength: 6 }).map((pieces) => pieces.join(""));

  it("is refused as a route, or names the path that a browser would ask for, and reads back", async () => {
    const property = fc.property(text, (given) => {
      let route;
      try {
        route = parseRoute(given);
      } catch (error) {
        return error instanceof SkeinError && error.code === "invalid";
      }
      expect(parseRoute(routeText(route))).toEqual(route);
      expect(`${route.host}${route.path}/`.toLowerCase()).toContain(given.toLowerCase());
      return new URL(`http://gateway${route.path}`).pathname === route.path;
    });
    await fc.assert(property, { numRuns: 3_000 });
  });
});
