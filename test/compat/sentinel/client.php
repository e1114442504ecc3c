<?php
// php client.php HOST:PORT... writes numbered keys with Predis, and prints the name of each acknowledged one. As in a
// web server, every write has a new client.
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$sentinels = array_map(fn ($address) => "tcp://$address", array_slice($argv, 1));
$parameters = ['timeout' => 1, 'read_write_timeout' => 2, 'password' => getenv('PASSWORD') ?: null];

for ($number = 1; ; $number++) {
    $redis = new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => $parameters]);
    try {
        $redis->set("written:$number", 1);
        echo "written:$number\n";
    } catch (Predis\PredisException $error) {
        fwrite(STDERR, $error->getMessage() . "\n");
    }
    usleep(20000);
}
