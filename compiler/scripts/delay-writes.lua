-- A new leader does not know the writes that were running, and StarRocks can only refuse new ones. So before a planned change
-- of the leader, a run lets the proxies delay them. It writes the file `delay`, which also reaches the processes that still
-- serve their connections after a reload:
--
--   END WHAT          END is the time at which the delay ends by itself, in seconds since 1970
--   DATABASE/TABLE    any number of these lines, percent-encoded; without TABLE, all tables of the database
--
-- WHAT is `tables` for new loads into these tables, `loads` for all new loads, and `writes` for everything that needs the leader.
local FILE = os.getenv('CONFIG') .. '/delay'
local PAUSE_MS = 100
-- A killed run leaves its file behind. If END is further ahead than any run sets it, the clock has been set back since.
local MOST_SECONDS = 60

local NO_DELAY = { tables = {} }
local delay, read_at = NO_DELAY, nil

local function key_of(encoded)
  return (encoded:gsub('%%(%x%x)', function(hex) return string.char(tonumber(hex, 16)) end)):lower()
end

local function read_delay()
  local file = io.open(FILE)
  if not file then return NO_DELAY end
  local ends_at, what = (file:read('l') or ''):match('^(%d+) (%a+)$')
  local tables = {}
  for line in file:lines() do tables[key_of(line)] = true end
  file:close()
  local seconds_left = (tonumber(ends_at) or 0) - os.time()
  return seconds_left > 0 and seconds_left <= MOST_SECONDS and { what = what, tables = tables } or NO_DELAY
end

-- Reading a file blocks the thread, so each thread does it at most ten times a second.
local function current_delay()
  local now = core.now()
  local tenth = now.sec * 10 + now.usec // 100000
  if tenth ~= read_at then delay, read_at = read_delay(), tenth end
  return delay
end

-- Returns the database and the table of a request that begins a load; nil if it belongs to a transaction that has begun.
local function target_of_new_load(txn)
  local path = txn.sf:path()
  local database, name = path:match('^/api/([^/]+)/([^/]+)/_stream_load$')
  if database then return key_of(database), key_of(name) end
  if path == '/api/transaction/begin' then return txn.sf:req_fhdr('db'):lower(), txn.sf:req_fhdr('table'):lower() end
end

local function must_load_wait(txn)
  local now = current_delay()
  if now.what == nil or now.what == 'writes' then return now.what ~= nil end
  local database, name = target_of_new_load(txn)
  return database ~= nil and (now.what == 'loads' or now.tables[database .. '/'] or now.tables[database .. '/' .. name])
end

-- Returns the first word of the statement that begins with these bytes; nil for other packets of MySQL's protocol.
local function first_word(bytes)
  local text = bytes:match('^...\0\3(.*)')
  return text and text:gsub('/%*.-%*/', ' '):match('^[%c%s(]*(%a*)'):lower()
end

local NEEDS_NO_LEADER = { select = true, set = true, show = true, use = true }
local IS_IN_TRANSACTION_AFTER = { begin = true, start = true, commit = false, rollback = false }
local TLS_RECORD = '^\23\3\3'

local Session = { id = 'delay statements', flags = 0 }
Session.__index = Session

function Session:new()
  return setmetatable({ is_in_transaction = false }, Session)
end

function Session:start_analyze(_, channel)
  if not channel:is_resp() then filter.register_data_filter(self, channel) end
end

-- An open transaction goes on, because the run waits for it.
function Session:must_wait(channel)
  -- Without input, `data` of HAProxy 3.2 and later returns one of its arguments.
  if channel:input() == 0 then return false end
  local bytes = channel:data(0, math.min(channel:input(), 256))
  local word = first_word(bytes)
  local may_write = word and not NEEDS_NO_LEADER[word] or bytes:find(TLS_RECORD)
  if may_write and not self.is_in_transaction and current_delay().what == 'writes' then return true end
  if IS_IN_TRANSACTION_AFTER[word] ~= nil then self.is_in_transaction = IS_IN_TRANSACTION_AFTER[word] end
  return false
end

-- Returns 0 to keep the client's bytes, and nothing to pass them on. An error would end the session, so it passes them too.
function Session:tcp_payload(_, channel)
  local has_decided, must_wait = pcall(self.must_wait, self, channel)
  if has_decided and must_wait then
    filter.wake_time(PAUSE_MS)
    return 0
  end
end

-- HAProxy loads this file for all threads together, as it does follow-loads.lua, and once more for each thread, so that
-- statements need no lock.
if core.thread == 0 then
  core.register_action('delay_load', { 'http-req' }, function(txn)
    while must_load_wait(txn) do core.msleep(PAUSE_MS) end
  end)
else
  core.register_filter('delay_statements', Session, function(session) return session end)
end
