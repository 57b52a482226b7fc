import { expect, test } from "vitest";
import { parseBucketUrl } from "./s3-url.ts";

test.each([
  ["s3://data", "https://data.s3.us-east-1.amazonaws.com", "us-east-1"],
  ["s3://data/a?region=eu-west-1", "https://data.s3.eu-west-1.amazonaws.com", "eu-west-1"],
  ["s3://a.b?region=cn-north-1", "https://s3.cn-north-1.amazonaws.com.cn/a.b", "cn-north-1"],
  ["s3://data?endpoint=https://id.r2.example&region=auto", "https://id.r2.example/data", "auto"],
  [
    "s3://data?endpoint=https://id.r2.cloudflarestorage.com/data/",
    "https://id.r2.cloudflarestorage.com/data",
    "us-east-1",
  ],
  ["s3://data?endpoint=https://x.example/data", "https://x.example/data/data", "us-east-1"],
  ["s3://data?endpoint=http://minio:9000/", "http://minio:9000/data", "us-east-1"],
  ["s3://data?endpoint=https://x.example/v1/s3", "https://x.example/v1/s3/data", "us-east-1"],
  ["s3://data?endpoint=https://x.example&style=host", "https://data.x.example", "us-east-1"],
  [
    "s3://data?endpoint=https://s3.us-west-004.example",
    "https://s3.us-west-004.example/data",
    "us-west-004",
  ],
])("%s is at %s", (url, base, region) => {
  expect(parseBucketUrl(url)).toMatchObject({ base, region });
});

test("the address names the place, however the URL is spelled or opened", () => {
  const url = "s3://data//a/b/?region=x&credentials=aws&endpoint=https%3A%2F%2FX.example:443/";
  const address = "s3://data/a/b?endpoint=https://x.example";
  expect(parseBucketUrl(url)).toMatchObject({ address, prefix: "a/b/", usesAwsChain: true });
});

test.each([
  ["", "does not name a bucket"],
  ["https://data.example/a", "does not name a bucket"],
  ["s3://Data", "does not name a bucket"],
  ["s3://data:9000/a", "does not name a bucket"],
  ["s3://id:se/cret@data", "must not contain credentials"],
  ["s3://data?endpoint=http://id:secret%40host", "must not contain credentials"],
  ["s3://data?secret=1", "has an unknown or repeated parameter"],
  ["s3://data?region=a&region=b", "has an unknown or repeated parameter"],
  ["s3://data/../b", "has an invalid prefix"],
  ["s3://data?endpoint=minio:9000", "has an invalid value for endpoint"],
  ["s3://data?endpoint=http://minio:99999", "has an invalid endpoint"],
  ["s3://data?credentials=secret", "has an invalid value for credentials"],
])("%j is refused without being quoted", (url, fault) => {
  const hint = expect.not.stringContaining("cret");
  const error = expect.objectContaining({ message: `The --store URL ${fault}.`, hint });
  expect(() => parseBucketUrl(url)).toThrow(error);
});
