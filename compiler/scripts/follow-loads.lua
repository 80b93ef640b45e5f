-- An FE answers a load with a redirect to a BE, which many clients cannot reach or do not follow. So HAProxy shows the headers
-- to an FE itself, and sends the load where that FE points. Checks of HAProxy could not make this choice: a BE calls itself
-- healthy until it exits, and only FEs know the blacklist and the BE of a transaction.
local CONNECT_SECONDS = 3
-- The leader itself commits some transactions before it answers.
local ANSWER_SECONDS = 3600

-- These describe the connection of the client and its body. The FE gets neither.
local NOT_FOR_THE_FE = {
  ['accept-encoding'] = true,
  ['connection'] = true,
  ['content-length'] = true,
  ['expect'] = true,
  ['transfer-encoding'] = true,
}

local function without_body(txn)
  local lines = { txn.sf:method() .. ' ' .. txn.sf:pathq() .. ' HTTP/1.1' }
  for name, values in pairs(txn.http:req_get_headers()) do
    for at = 0, NOT_FOR_THE_FE[name] and -1 or #values do table.insert(lines, name .. ': ' .. values[at]) end
  end
  return table.concat(lines, '\r\n') .. '\r\nexpect: 100-continue\r\ncontent-length: 0\r\nconnection: close\r\n\r\n'
end

-- Returns nil if nothing accepts a connection at `address:port`.
local function connect(place)
  local socket = core.tcp()
  socket:settimeout(CONNECT_SECONDS)
  local is_address, is_open = pcall(socket.connect, socket, place)
  if is_address and is_open then return socket end
  socket:close()
end

local function connect_to_any_fe()
  local serving = {}
  for _, server in pairs(core.backends.http.servers) do
    if server:get_stats().status:find('^UP') then table.insert(serving, math.random(#serving + 1), server:get_addr()) end
  end
  for _, place in ipairs(serving) do
    local socket = connect(place)
    if socket then return socket end
  end
end

-- Returns the answer as a reply of HAProxy, and closes the socket.
local function ask(socket, request)
  socket:settimeout(ANSWER_SECONDS)
  socket:send(request)
  local status, headers = (socket:receive('*l') or ''):match('^HTTP/%S+ (%d+)'), {}
  while status do
    local name, value = (socket:receive('*l') or ''):match('^([^:]+):%s*(.*)')
    if not name then break end
    headers[name:lower()] = { value }
  end
  local length = headers['content-length'] and tonumber(headers['content-length'][1]) or 0
  local body = length > 0 and socket:receive(length) or ''
  socket:close()
  if not status then return { status = 502, headers = {}, body = 'The FE closed the connection without an answer.\n' } end
  headers['content-length'], headers['connection'] = nil, nil
  return { status = tonumber(status), headers = headers, body = body }
end

-- Returns the address of a machine's name; nil for an address.
local function address_of(host)
  local named = core.backends.names.servers[host:lower()]
  return named and named:get_addr():match('^(.+):%d+$')
end

-- Returns `address:port` of a redirect; nil for every other answer.
local function target_of(answer)
  local location = answer.status == 307 and answer.headers.location
  local host, port = (location and location[1] or ''):match('^http://([^/]+):(%d+)/')
  return host and (address_of(host) or host) .. ':' .. port
end

local function is_fe(place)
  for _, server in pairs(core.backends.http.servers) do
    if server:get_addr() == place then return true end
  end
end

local function is_be(place)
  for name, server in pairs(core.backends.be_ports.servers) do
    local host, port = name:match('^(.+):port_(%d+)$')
    local address = address_of(host)
    if place == (address and address .. ':' .. port or server:get_addr()) then return true end
  end
end

local function send_to(txn, place)
  local address, port = place:match('^%[?(.-)%]?:(%d+)$')
  txn:set_var('txn.load_address', address)
  txn:set_var('txn.load_port', port)
end

core.register_action('follow_load', { 'http-req' }, function(txn)
  local request, socket = without_body(txn), connect_to_any_fe()
  if not socket then return end
  local answer
  -- A follower sends transactions, and questions about the state of a load, on to the leader.
  for _ = 1, 2 do
    answer = ask(socket, request)
    local target = target_of(answer)
    socket = target and connect(target)
    -- The client gets a redirect that this machine cannot follow, because the client may have a way there.
    if not socket then break end
    if not is_fe(target) then
      send_to(txn, target)
      return socket:close()
    end
  end
  if socket then socket:close() end
  txn:done(txn:reply(answer))
end)

-- The ErrorURL of a load names the BE that has its rejected rows. Without `enable_http_auth`, a BE would show them to anybody,
-- and SQL reads them instead. With it, SQL cannot, because StarRocks sends no login to itself.
core.register_action('follow_error_url', { 'http-req' }, function(txn)
  local host, port = (txn.sf:req_hdr('host') or ''):match('^(.+):(%d+)$')
  local place = host and (address_of(host) or host) .. ':' .. port
  local socket = place and is_be(place) and connect(place)
  if not socket then return end
  local stranger = 'GET /api/_load_error_log HTTP/1.1\r\nhost: ' .. place .. '\r\nconnection: close\r\n\r\n'
  if ask(socket, stranger).status == 401 then send_to(txn, place) end
end)
