-- Prints the result as JSON. With an argument, each connection pauses for that many ms on average.

function init(args)
  local pause = tonumber(args[1])
  if pause then
    delay = function() return math.floor(2 * pause * math.random() + 0.5) end
  end
end

function done(summary, latency)
  local errors = summary.errors
  local broken = errors.connect + errors.read + errors.write
  io.write(string.format('{"calls":%d,"failed":%d,"seconds":%f,"p50Ms":%f,"p99Ms":%f}\n',
    summary.requests + broken, broken + errors.status + errors.timeout, summary.duration / 1e6,
    latency:percentile(50) / 1000, latency:percentile(99) / 1000))
end
