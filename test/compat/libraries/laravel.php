<?php
// php laravel.php URL uses Laravel's queue and cache with phpredis. The components come from the include path,
// where Debian's packages put them.
foreach (['Bus', 'Cache', 'Container', 'Events', 'Queue', 'Redis'] as $component) {
    require_once "Illuminate/$component/autoload.php";
}

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Container\Container;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\RedisManager;

function expect($actual, $expected)
{
    if ($actual !== $expected) {
        throw new Exception('expected ' . json_encode($expected) . ', got ' . json_encode($actual));
    }
}

class Add
{
    public static $sums = [];

    public function fire($job, $numbers)
    {
        if ($numbers[0] === 4 && $job->attempts() === 1) {
            return $job->release(1);
        }
        self::$sums[] = array_sum($numbers);
        $job->delete();
    }
}

$container = new Container();
$redis = new RedisManager($container, 'phpredis', ['default' => ['url' => $argv[1]]]);

// A reserved job returns to the queue after 5 s, and a worker blocks for 1 s.
$queue = new RedisQueue($redis, 'default', null, 5, 1);
$queue->setContainer($container);
$queue->push('Add', [0, 1]);
$queue->later(1, 'Add', [1, 1]);
$queue->bulk(['Add'], [2, 1]);
$queue->push('Add', [3, 1]);
$queue->push('Add', [4, 1]);
expect($queue->size(), 5);
// This job is abandoned, as by a worker that crashes.
expect($queue->pop()->attempts(), 1);
for ($deadline = time() + 120; $queue->size() > 0 && time() < $deadline;) {
    $queue->pop()?->fire();
}
sort(Add::$sums);
expect(Add::$sums, [1, 2, 3, 4, 5]);
$queue->push('Add', [9, 1]);
$queue->later(60, 'Add', [9, 1]);
expect([$queue->clear('default'), $queue->size()], [2, 0]);
echo "ok: queue\n";

$cache = new Repository(new RedisStore($redis, 'cache'));
$cache->putMany(['a' => 'x', 'b' => 'y', 'c' => 'z'], 60);
expect($cache->many(['a', 'c', 'd']), ['a' => 'x', 'c' => 'z', 'd' => null]);
$cache->tags(['people', 'authors'])->put('anne', 'text', 60);
$cache->tags(['authors'])->flush();
expect($cache->tags(['people', 'authors'])->get('anne'), null);
$lock = $cache->lock('report', 60);
expect([$lock->get(), $cache->lock('report', 60)->get(), $lock->release()], [true, false, true]);
echo "ok: cache\n";

// The limiter's script computes the names of its slots.
$funnel = fn () => $redis->connection()->funnel('uploads')->limit(2)->block(0);
$third = fn () => $funnel()->then(fn () => 'admitted', fn () => 'refused');
expect($funnel()->then(fn () => $funnel()->then($third)), 'refused');
expect($third(), 'admitted');
echo "ok: funnel\n";
