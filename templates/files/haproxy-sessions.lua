-- Written by slipway. Changes made by hand are undone by the next apply.
-- This script cuts the sessions of an API server that is dead, or that has failed every check for the grace period while
-- another was ready. A server that still passes the slow check keeps its sessions.
-- The script counts its own rounds, so neither a step of the clock nor a stall of HAProxy shortens the period.
local round_ms, grace_ms = 250, {{ .Grace.Milliseconds }}
-- Connections that still wait for a dead server go to another one within this time. They must not be cut before.
local redispatch_ms = {{ .ConnectTimeout.Milliseconds }} + round_ms

local function is_down(server)
  return server:get_stats().status:find("^DOWN") ~= nil
end

local function cut(name, server, reason)
  local sessions = server:get_stats().scur
  if sessions > 0 then
    core.log(core.warning, string.format("cutting %d sessions of %s, which is %s", sessions, name, reason))
    server:shut_sess()
  end
end

-- A server counts as alive only if its certificate was valid at the last handshake. Otherwise the balancer of a former
-- cluster would hold the address. A check that times out changes nothing.
{{- if .Reuse }}
-- This balancer holds no address. Its checks get an answer from its own proxy, so every server counts as verified.
{{- end }}
local verified = {}

local function admit(name, server, twin)
  local result = server:get_stats().check_status or ""
  if result:find("L7") then
    verified[name] = true
  elseif result:find("L6RSP") then
    verified[name] = false
  end
  if verified[name] then
    twin:set_ready()
  elseif is_down(server) then
    twin:set_drain()
  end
end

-- A server has started once a check gets past its roles and its caches. A check that times out changes nothing.
local started = {}

local function offer(name, server, standby)
  local stats = server:get_stats()
  local result, code = stats.check_status or "", stats.check_code
  if result:find("L7RSP") or result:find("L4CON") or code == 401 or code == 403 or code == 503 then
    started[name] = false
  elseif code == 200 or code == 500 then
    started[name] = true
  end
  if started[name] then
    standby:set_ready()
  else
    standby:set_drain()
  end
end

-- A server that shuts down closes its port first, and then finishes its requests. It looks dead, but gets the grace period.
local stopping = {}

local function dead_after_ms(name, server)
  local result = server:get_stats().check_status or ""
  if result:find("L7OK") then
    stopping[name] = result:find("L7OKC") ~= nil
  end
  return stopping[name] and grace_ms or redispatch_ms
end

core.register_task(function()
  local ready, alive = core.backends.apiservers, core.backends.alive
  local slow = core.backends.slow_checks
  local unready_ms, dead_ms = {}, {}
  while true do
    core.msleep(round_ms)
    local any_ready = ready:get_stats().act > 0
    for name, server in pairs(ready.servers) do
      local unready, twin = is_down(server), alive.servers[name]
      local checked = core.backends.checks.servers[name]
      local standby = core.backends.started.servers[name]
      admit(name, checked, twin)
      offer(name, checked, standby)
{{- if .Reuse }}
      -- A check on an open connection is slow to notice a dead server.
      if is_down(twin) then
        checked:check_force_down()
      end
{{- end }}
      -- After one good check the status is "DOWN 1/2". Such a server is busy, but it still serves its sessions.
      local failing = checked:get_stats().status == "DOWN"
      unready_ms[name] = failing and any_ready and (unready_ms[name] or 0) + round_ms or 0
      dead_ms[name] = unready and is_down(twin) and (dead_ms[name] or 0) + round_ms or 0
      local overdue = unready_ms[name] >= grace_ms and is_down(slow.servers[name])
      local reason = dead_ms[name] > dead_after_ms(name, checked) and "dead" or overdue and "still unready"
      if reason then
        cut(name, server, reason)
        cut(name, standby, reason)
      end
    end
  end
end)
