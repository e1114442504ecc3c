/** Fixed test scripts, one per line. KEYS is `{k}a`, and ARGV is `one` and `2`. */
export const pickedScripts: readonly string[] = [
  ...String.raw`
return 1
return 3.99
return -3.99
return 1e15
return 1e19
return -1e19
return 0/0
return 2^53
return 2^63
return '1'+1
return true
return false
return nil
return {1,2,nil,4}
return {1,2.9,'x',{3,{4}},true,false,{}}
return {ok='fine'}
return {err='My Error'}
return {err='My\r\nError\r\n'}
return {ok='a\nb'}
return {double=3.1}
return {map={a=1}}
return {set={a=true}}
return {big_number='123'}
return {verbatim_string={format='txt',string='hey'}}
return redis.error_reply('MY ERR')
return redis.error_reply('-MY ERR')
return redis.error_reply('oneword')
return redis.error_reply()
return redis.status_reply('GOOD')
return redis.status_reply(1)
return {tostring(1),tostring(1.5),tostring(0.1),tostring(1/3),tostring(1e14),tostring(1e15),tostring(123456789012345),tostring(-0),tostring(2^53),tostring(1e100),tostring(1e-7),tostring(100000000000000)}
return {tostring(1/0),tostring(-1/0),tostring(0/0),tostring(-(0/0))}
return {tostring(3.14159265358979),tostring(12345.678901234567),tostring(5e-324),tostring(1.7976931348623157e308)}
return {10/2 .. '', 7/2 .. '', 2^31 .. '', 1e5 .. '', 5 % 3 .. '', -5 % 3 .. '', 5.5 % 2 .. ''}
return {string.format('%d %5.2f %s %q %x %g %e %c %i %u %o %%', 42.9, 3.14159, 'hi', 'a\nb"c', 255, 1e20, 12345.678, 65, -3, 7, 8)}
return string.format('%d', '10')
return string.format('%d', 'x')
return string.format('%.20f', 0.1)
return string.format('%.99f', 1/3)
return string.format('%5s|%-5s|%05d|%+d', 'a', 'b', 42, 7)
return {tonumber('0x10'), tonumber('  12  '), tonumber('1e2'), tonumber('abc'), 1}
return {tonumber('10', 2), tonumber('zz', 36), tonumber('7', 8)}
return tostring(tonumber('0x1p4'))
return tostring(tonumber('nan'))
return tostring(tonumber('inf'))
return tostring(tonumber(''))
return {unpack({1,2,3})}
return table.getn({1,2,3})
return #'abc'
return {select('#', 1, nil, nil)}
return _VERSION
return foo
foo = 1
local x = {} ; x.y.z = 1
return nil .. 'x'
return 1 < 'x'
return {} < {}
return {} + 1
local a = 'x' ; return a()
local t = {} ; t.f()
return string.rep()
error('boom')
error('boom', 0)
error('boom', 2)
error({err='MY custom'})
error()
error(nil)
error(42)
return redis.call()
return redis.call('NOPE')
return redis.pcall('NOPE')
return redis.pcall('NOPE').err
return redis.call({})
return redis.call('ECHO', 1.5)
return redis.call('ECHO', 0.1)
return redis.call('ECHO', 1e20)
return redis.call('ECHO', 10)
return redis.call('ECHO', 123456789012)
return redis.call('ECHO', 1/0)
return redis.call('ECHO', true)
return redis.call('PING')
return redis.call('PING').ok
return redis.call('GET', '{k}none')
return type(redis.call('GET', '{k}none'))
return redis.call('SET', '{k}a', 'x') and redis.call('INCR', '{k}a')
redis.call('SET', '{k}a', 'x') ; local r = redis.pcall('INCR', '{k}a') ; return r['err']
return {pcall(redis.call, 'NOPE')}
return {pcall(function() return redis.call('SET', '{k}a', 'x') and redis.call('INCR', '{k}a') end)}
return {pcall(error, 'x')}
return {pcall(error, {err='in table'})}
return {pcall(error)}
return {pcall()}
return {xpcall(function() error('x') end, function(e) return 'H:' .. e end)}
return {pcall(function() local x = nil; return x.y end)}
local function f() return f() end ; return 1
local function f(n) return 1 + f(n+1) end ; return f(1)
local function f(n) return 1 + f(n+1) end ; return {pcall(f, 1)}
local function f(n) local ok, e = pcall(f, n+1) ; if ok then return e end ; return n end ; return f(1)
local function f(n) if n == 0 then return 0 end return 1 + f(n-1) end ; return f(15000)
local co = coroutine.wrap(function(a) local b = coroutine.yield(a+1) ; return b*2 end) ; return {co(1), co(10)}
return {coroutine.resume(coroutine.create(function() error('in co') end))}
return {('hello world'):find('o w'), ('hello'):match('(h)(.)'), ('key:123'):match('%d+'), ('a,b,c'):gsub(',', ';')}
return {string.gsub('hello world', '(%w+)', '<%1>')}
return {string.gsub('abc', '%w', {a='1', b=true})}
return {string.gsub('abc', '%w', function(c) return c:upper() end, 2)}
return {string.find('a[b', '[', 1, true)}
return string.find('a', '[')
return string.find('a', '%')
return string.gsub('a', 'a', '%2')
return {string.match('THE (quick) fox', '%((%a+)%)'), string.match('f(a(b)c)', '%b()'), string.match('  x  ', '^%s*(.-)%s*$')}
return {string.match('THE (quick) fox', '%f[%a]%a+')}
local r = {} for k, v in string.gmatch('a=1, b=2', '(%w+)=(%w+)') do r[#r+1] = k .. v end return r
return {string.byte('abc', 1, -1)}
return string.char(0, 1, 255)
return string.char(256)
return #string.rep('x', 1000000)
return {string.reverse('abc'), string.upper('abc'), string.lower('ABC'), string.sub('hello', 2, -2), string.len('abc\0d')}
local t = {3,1,2} ; table.sort(t) ; return t
local t = {3,1,2} ; table.sort(t, function(a,b) return a > b end) ; return t
local t = {3,1,'x'} ; table.sort(t) ; return t
local t = {} for i = 1, 100 do t[i] = (i * 7919) % 101 end ; table.sort(t, function(a,b) return true end) ; return t
local t = {} for i = 1, 100 do t[i] = (i * 7919) % 101 end ; table.sort(t, function(a,b) return a <= b end) ; return t
local t = {5,5,5,5,5} ; table.sort(t, function(a,b) return true end) ; return t
return table.concat({1,2,3.5,'x'}, ',')
return table.concat({1,{},3})
local t = {1,2,3} ; table.insert(t, 4) ; table.insert(t, 1, 0) ; table.remove(t) ; return t
local t = {} for i=1,20 do t['k'..i] = i end ; local r = {} for k in pairs(t) do r[#r+1] = k end ; return r
local t = {} for i=1,20 do t[i*1.5] = i end ; local r = {} for k in pairs(t) do r[#r+1] = tostring(k) end ; return r
return {math.floor(-3.5), math.ceil(3.2), math.max(1,5,3), math.abs(-2), tostring(math.sqrt(2)), tostring(math.pi), tostring(math.sin(1)), tostring(math.exp(1)), tostring(math.log(10)), math.fmod(7,3), tostring(2^0.5), tostring(math.huge)}
math.randomseed(42) ; return {tostring(math.random()), math.random(100), math.random(5,10)}
return math.random(0)
return cjson.encode({1,2,3})
return cjson.encode({a={1,2},b='x'})
return cjson.encode({})
return cjson.encode({[1]=1,[3]=3})
return cjson.encode({[1]=1,[1000]=3})
return cjson.encode({1.5, 0.1, 1e20, 1/3, 12345678901234567, -0.0})
return cjson.encode(1/0)
return cjson.encode('a"\\/\n\t\1é')
return cjson.encode(function() end)
return cjson.encode({[{}]=1})
return cjson.encode(cjson.null)
return cjson.encode(cjson.decode('{"a":[1,2,{"b":null}],"c":"\\u00e9\\ud83d\\ude00","d":1e3,"e":true}').a)
return cjson.decode('[1,2.5,"x",true,false,null]')
return cjson.decode('{bad')
return cjson.decode('[1,2')
return cjson.decode('')
return tostring(cjson.decode('[null]')[1])
return cjson.decode(string.rep('[', 1001) .. string.rep(']', 1001))
local t = {} ; t.t = t ; return cjson.encode(t)
return cmsgpack.pack({1,2,3,'x',{a=1},1.5,-1,true,false,300,70000,5000000000})
return cmsgpack.unpack(cmsgpack.pack({1,2,'x',{3}}))
return {cmsgpack.unpack(cmsgpack.pack(1, 'b', 3.5))}
return cmsgpack.unpack('\193')
return cmsgpack.unpack('')
return struct.pack('>I2hi4bBs', 1, -2, 3, 4, 5, 'hey')
return {struct.unpack('>I2h', struct.pack('>I2h', 513, -7))}
return struct.pack('<dfl', 1.5, 2.5, 3)
return struct.size('i8lT')
return struct.size('!8bd')
return struct.pack('j', 1)
return {bit.band(0xff, 0x0f), bit.bor(1, 2), bit.bxor(5, 1), bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-256, 4), bit.bnot(0), bit.tobit(2^32+5), bit.rol(1, 33), bit.bswap(1)}
return bit.tohex(255, -4)
return redis.sha1hex('hello')
return redis.sha1hex(string.rep('a', 119))
return redis.sha1hex()
return redis.setresp(4)
redis.setresp(3) ; return redis.call('GET', '{k}none')
redis.setresp(3) ; return true
redis.call('HSET', '{k}h', 'f', 'v') ; return redis.call('HGETALL', '{k}h')
redis.setresp(3) ; redis.call('HSET', '{k}h', 'f', 'v') ; return redis.call('HGETALL', '{k}h')
redis.setresp(3) ; redis.call('HSET', '{k}h', 'f', 'v') ; return redis.call('HGETALL', '{k}h').map.f
redis.setresp(3) ; redis.call('SADD', '{k}s', 'm') ; return redis.call('SMEMBERS', '{k}s')
redis.setresp(3) ; redis.call('SADD', '{k}s', 'm') ; return redis.call('SMEMBERS', '{k}s').set.m
redis.call('ZADD', '{k}z', '1.5', 'm') ; return redis.call('ZSCORE', '{k}z', 'm')
redis.setresp(3) ; redis.call('ZADD', '{k}z', '1.5', 'm') ; return redis.call('ZSCORE', '{k}z', 'm')
redis.setresp(3) ; redis.call('ZADD', '{k}z', '0.1', 'm') ; return tostring(redis.call('ZSCORE', '{k}z', 'm').double * 2)
return tostring(123456.789e3) .. tostring(0.30000000000000004) .. tostring(1e21) .. tostring(4.35) .. tostring(2/3*100)
return {tonumber('0.1') + tonumber('0.2') == 0.3 and 1 or 0, string.format('%.17g', tonumber('1.7976931348623157e308')), string.format('%.17g', tonumber('2.2250738585072011e-308')), string.format('%.17g', 0.1 + 0.2)}
redis.setresp(3) ; return {true, false}
return redis.log(redis.LOG_DEBUG)
return redis.log('x', 'y')
return redis.log(9, 'y')
return {KEYS[1], ARGV[1], ARGV[2], #KEYS, #ARGV}
KEYS[1] = 'changed' ; return KEYS
KEYS = nil ; return 1
redis.call = nil
string.x = 1
setmetatable(_G, nil)
getmetatable('').__index = nil
return getmetatable(_G) == nil
return _G.string == string
rawset(_G, 'x', 1)
return {type(print), 1}
return type(os)
return type(io)
return type(debug)
return type(setfenv)
return type(newproxy)
return type(require)
return {type(loadstring), type(load), type(coroutine), type(collectgarbage), type(gcinfo)}
return loadstring('return 1 + 1')()
return {loadstring('x x')}
return loadstring(string.dump(function() return 1 end))
local s = '' for i = 1, 100 do s = s .. i end return s
goto x
return 1 //2
x x
return 'unfinished
for i = 1 do end
return [[a]] .. [==[b]==]
local t = setmetatable({}, {__index = function(t, k) return k .. '!' end, __call = function(self, a) return a end, __tostring = function() return 'T' end}) ; return {t.x, t(5), tostring(t)}
return {next({}), 1}
return {rawequal('a', 'a') and 1 or 0, rawget({5}, 1)}
return tostring(nil) .. tostring(true)
return ipairs()
for i = 1, 'x' do end
for i = 1, 3, 0 do return i end
return ('x'):rep(3) .. #('x'):rep(0)
return ('x'):bad()
return 2^1024 == math.huge and 'inf' or 'no'
return assert(false)
return assert(false, 'msg')
return assert(nil, {err='E tbl'})
return assert(1, 2)
return {('%d'):format(3.99), ('%d'):format(-3.99), ('%d'):format(2^31), ('%d'):format(2^53), ('%x'):format(-1)}
return unpack({}, 1, 8000)
return #{unpack({}, 1, 7000)}
return unpack({}, 1, 1e7)
return redis.REDIS_VERSION
`
    .trim()
    .split("\n"),
  "\n\nlocal x = 1\nreturn x.y.z",
  'local function f()\n  error("deep")\nend\n\nf()',
  "return 1 -- \r\n",
  "#!lua\nreturn 5",
  "#!lua flags=no-writes\nreturn redis.call('set', KEYS[1], 1)",
  "#!lua flags=no-writes,allow-stale\nreturn redis.call('get', KEYS[1])",
  "#!lua",
  "#!js\nreturn 1",
  "#!lua flags=x\nreturn 1",
  "#!lua flag=x\nreturn 1",
  "",
];
