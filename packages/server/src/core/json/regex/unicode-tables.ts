/**
 * Properties of Unicode 17.0, as numbers in base 36. They decide what a write with a filter changes, so they are part of
 * the format level and must not follow later versions of Unicode. `regex.slow.test.ts` checks them against a runtime of that
 * version. A table of gaps has the distances between the code points at which membership changes.
 */

/** Decimal_Number. */
export const DIGIT_GAPS: string = `1c a 17q a 3q a 5i a bg a 3a a 3a a 3a a 3a a 3a a 3a a 3a a 3a a 3a a 2o a 3a a
1y a 7q a 1y a 1fq a 12 a 8c a 3k a 4m a 6 a 52 a 2e a 3q a 6 a r7q a iu a 12 a 5i a m a 2e a ba a geu a 13a a 1om
a 6 a m4 a 3k a 1o a 40 a 7q a 9i a 3a a ae a 2u a 6 k 24 a bq a 2u a ie a 2e a 6u a 1y a 1i a 9y a d06 a 1t2 a 2e
a 3q a eu a iuu a 250 1e 1ts a bq a dy a 6v a np a 3o6 a`;

/** White_Space. */
export const SPACE_GAPS: string = `9 5 i 1 2s 1 q 1 4bj 1 1vj b t 2 5 1 1b 1 334 1`;

/** Alphabetic, Mark, Decimal_Number, Connector_Punctuation and Join_Control. */
export const WORD_GAPS: string = `1c a 7 q 4 1 1 q 1b 1 a 1 4 1 5 n 1 v 1 cq 4 c e 5 7 1 1 1 h 39 1 2 2 4 1 1 6 1 1
3 1 1 1 k 1 2b 1 3v 1 4t 1 12 2 1 6 15 8 19 1 1 1 2 1 2 1 1 8 r 4 4 t b 5 22 4 2u 1 8 2 a 1 j 2 1 g 1n 2 2t e 1i 4
1 2 1 2 1a i s 4 b 5 o 1 7 7 23 1 3l 2 a 1 j 1 8 2 2 2 m 1 7 1 1 3 4 2 9 2 2 2 4 8 1 4 2 1 5 2 c a 1 1 1 2 3 1 6 4
2 2 m 1 7 1 2 1 2 1 2 2 1 1 5 4 2 2 3 3 1 7 4 1 1 7 g b 3 1 9 1 3 1 m 1 7 1 2 1 5 2 a 1 3 1 3 2 1 f 4 2 a 9 7 1 3 1
8 2 2 2 m 1 7 1 2 1 5 2 9 2 2 2 3 7 3 4 2 1 5 2 a 1 1 g 2 1 6 3 3 1 4 3 2 1 1 1 2 3 2 3 3 3 c 4 5 3 3 1 4 2 1 6 1 e
a g d 1 3 1 n 1 g 2 9 1 3 1 4 7 2 1 3 1 2 2 4 2 a g 4 1 8 1 3 1 n 1 a 1 5 2 9 1 3 1 4 7 2 5 3 1 4 2 a 1 3 c d 1 3 1
1f 1 3 1 5 5 4 7 5 2 a a 6 1 3 1 i 3 o 1 9 1 1 2 7 3 1 4 6 1 1 1 8 6 a 2 2 d 1m 5 f 1 a 13 2 1 1 1 5 1 o 1 1 1 n 2
5 1 1 1 7 1 a 2 4 w 1 n 2 6 a b 1 1 1 1 1 4 a 1 10 4 k 1 i 1 10 9 1 1l 22 6 26 2 12 1 1 5 1 2 17 1 99 1 4 2 7 1 1 1
4 2 15 1 4 2 x 1 4 2 7 1 1 1 4 2 f 1 1l 1 4 2 1v 2 3 w g g 2e 2 6 3 h8 2 h 1 q 5 23 3 b 7 m 9 m b k c d 1 3 1 2 c
2c 3 1 4 2 2 a x 3 1 b 6 2h 7 17 5 1y a v 1 c 4 c a 14 2 5 b 18 4 q 6 a 12 s 4 1r 1 t 2 b 6 a d 1 8 1a 2 c k 25 3 a
h 9 c 38 c 1k 8 a 3 1d 2 b 5 17 2 3 g 3 1 13 5 eu 2 6 2 12 2 6 2 8 1 1 1 1 1 1 1 v 2 1h 1 7 1 1 3 3 1 7 3 4 2 6 4 d
5 3 1 7 f 2 1d 2 j 1 s 1 d 1 g d 1f x h 1 4 1 2 a 1 1 3 5 6 1 1 1 1 1 1 4 1 b 2 4 5 5 4 1 h 15 ml 1g 1ee 6d 6 9 c
12 1 1 5 1 2 1k 7 1 f o 9 7 1 7 1 7 1 7 1 7 1 7 1 7 1 7 1 w 1b 1 d1 3 p f 1 5 2 5 4 2e 2 2 2 3 1 2i 1 4 5 17 1 2m h
w 1c g e8 534 1s h3h 1v 1a 2 7h 3 s k 1f 1 a 1 37 11 9 2 2v 2 2a k 1j 4 1 j 1g c 1y a a 6 o 3 1 1 1d 2 10 c t 3 1t
e b 6 v 1 1j 9 e 2 a 6 n 3 21 o 3 2 g 2 5 a 6 2 6 2 6 9 7 1 7 1 17 1 e 6 3f 1 2 2 a 6 8mc c n 4 1d 6is a6 2 2y 12 7
c 5 5 c 1 d 1 5 1 1 1 2 1 2 1 30 x a3 i 1s 2 1i 14 c 4 g g g 3 2 o 3 w 5 1 3r j a 7 q 4 1 1 q b 2h 3 6 2 6 2 6 2 3
z c 1 q 1 j 1 2 1 f 2 e y 3f 1x 1h 3s 1 3m t 3 1d f 1 v w d u 5 17 5 u 2 10 4 8 1 5 16 4e 2 a 6 10 4 10 4 14 8 1g c
b 1 f 1 7 1 2 1 b 1 f 1 7 1 2 3 1g c 8n 9 m a 8 o 6 1 16 1 9 1x 6 2 1 1 18 1 2 3 1 2 n a n 9 v 1t j 1 2 a m a q 6 q
12 1k 6 2 1s 4 1 2 5 8 1 3 1 t 2 3 4 1 w t 3 t z 8 1 u p 1i a m a j d i 32 21 1j 1f d 1f d 14 8 a 6 12 3 5 1 n 6y
16 1 2 3 2 g 6 1e z a 1 8 x v m 16 l r n 9 1z v g 9 1o 7 1 d p 7 a 6 1h 1 a 4 4 8 10 2 1 9 1x 4 4 1 d 1 1 z i 1 11
6 4 1q 7 1 1 1 4 1 f 1 a 7 1n 5 a 6 4 1 8 2 2 2 m 1 7 1 2 1 5 1 a 2 2 2 3 2 1 6 1 5 7 2 7 3 5 b a 1 1 2 1 1 12 1 a
1 1 2 1 1 4 1 8 d 2 t 23 5 a 4 4 u 1y 1 1 8 a 4m 1i 2 9 n 6 y 1t 3 1 b a 12 1l 7 a 6 k s r 2 f 4 a 6 7 55 1n 2t 22
l 8 2 1 2 8 1 2 1 u 1 2 2 9 c a 1y 8 2 1a 2 8 1 2 r 1r 8 1 8 22 3 1 i 21 2v 8 2g x f a 6 9 1 19 1 9 f a o u 2 m 1 e
21 7 1 2 1 18 3 1 1 2 1 9 8 a 6 6 1 2 1 11 1 2 1 6 7 a 6 18 4 a 6u n 9 h 1 15 3 5 d b 2d 1 27 pm 2u 33 h 5g 218 2p
f ts g m a 32z 5 g7 5a1 1m 1c6 ft 7 v 1 a 6 27 1 a 6 u 2 5 b 1j 9 4 c a 9 l 5 j c0 19 3 a 5i 1s w p 2 p 18 23 4 1l
7 h 1s 2 1 2 b 7 9 5p2 15 w 2p 37 6pp 4 1 7 1 2 1 83 f 1 t 3 2 1 e 4 8 b0 1s4 2z 5 d 3 9 7 a 3 2 381 a ee 1a 2 n f2
5 3 6 8 8 2 7 u 4 44 3 cb 2d 1 1z 1 2 2 1 2 2 2 4 1 c 1 1 1 7 1 1t 1 4 2 8 1 7 1 s 1 4 1 5 1 1 3 7 1 9g 2 p 1 p 1 v
1 p 1 v 1 p 1 v 1 p 1 v 1 p 1 8 2 1e e8 1j 4 1e 8 1 e 1 m 5 1 f uo v 6 6 5x 7 1 h 2 7 1 2 1 5 5 1q x 1 34 19 3 e 2
a 4 1 8x v h 1m d2 16 5y 17 5h v 1 m 8 2 68 7 1 4 1 2 1 f 1 5h b 7 15 24 4 a x2 4 1 r 1 2 1 1 2 1 1 a 1 4 1 1 1 1 6
1 4 1 1 1 1 1 1 3 1 2 1 1 2 1 1 1 1 1 1 1 1 1 1 2 1 1 2 4 1 7 1 4 1 4 1 1 1 a 1 h 5 3 1 5 1 h hg q 6 q 6 q 21y a sm
wyo w 3dq 2 4ge 2 5rl f ha 1wi f2 15u 3t7 5 6ju f62u 6o`;

/**
 * Simple case folding. Each run has four numbers: its first code point, its length, its stride, and the distance from
 * each of its code points to the next one with the same folding.
 */
export const CASE_RUNS: string = `1t q 1 w 2p a 1 -w 2z 1 1 6gv 30 8 2 -w 31 3 2 -w 37 1 1 7g 39 3 2 -w 51 1 1 kn
5c n 1 w 60 7 1 w 67 1 1 5vj 68 g 2 -w 69 2 2 -w 6d 1 1 6di 6f 8 2 -w 6x 3 2 -w 73 1 1 3d 74 o 2 1 75 o 2 -1 8i 3 2
1 8j 3 2 -1 8p 8 2 1 8q 8 2 -1 96 n 2 1 97 n 2 -1 ag 1 1 -3d ah 3 2 1 ai 3 2 -1 an 1 1 -8c ao 1 1 5f ap 1 1 5u aq 2
2 1 ar 2 2 -1 au 1 1 5q av 1 1 1 aw 1 1 -1 ax 2 1 5p az 1 1 1 b0 1 1 -1 b2 1 1 27 b3 1 1 5m b4 1 1 5n b5 1 1 1 b6 1
1 -1 b7 1 1 5p b8 1 1 5r b9 1 1 2p ba 1 1 5v bb 1 1 5t bc 1 1 1 bd 1 1 -1 be 1 1 4j bf 1 1 wu9 bg 1 1 5v bh 1 1 5x
bi 1 1 3m bj 1 1 5y bk 3 2 1 bl 3 2 -1 bq 1 1 62 br 1 1 1 bs 1 1 -1 bt 1 1 62 bw 1 1 1 bx 1 1 -1 by 1 1 62 bz 1 1 1
c0 1 1 -1 c1 2 1 61 c3 2 2 1 c4 2 2 -1 c7 1 1 63 c8 1 1 1 c9 1 1 -1 cc 1 1 1 cd 1 1 -1 cf 1 1 1k ck 2 1 1 cm 1 1 -2
cn 2 1 1 cp 1 1 -2 cq 2 1 1 cs 1 1 -2 ct 8 2 1 cu 8 2 -1 d9 1 1 -27 da 9 2 1 db 9 2 -1 dt 2 1 1 dv 1 1 -2 dw 1 1 1
dx 1 1 -1 dy 1 1 -2p dz 1 1 -1k e0 k 2 1 e1 k 2 -1 f4 1 1 -3m f6 9 2 1 f7 9 2 -1 fu 1 1 8bv fv 1 1 1 fw 1 1 -1 fx 1
1 -4j fy 1 1 8bs fz 2 1 8cf g1 1 1 1 g2 1 1 -1 g3 1 1 -5f g4 1 1 1x g5 1 1 1z g6 5 2 1 g7 5 2 -1 gg 1 1 8bj gh 1 1
8bg gi 1 1 8bi gj 1 1 -5u gk 1 1 -5q gm 2 1 -5p gp 1 1 -5m gr 1 1 -5n gs 1 1 wnj gw 1 1 -5p gx 1 1 wnf gz 1 1 -5r
h0 1 1 wo7 h1 1 1 wmg h2 1 1 wn8 h4 1 1 -5t h5 1 1 -5v h6 1 1 wn8 h7 1 1 8af h8 1 1 wn5 hb 1 1 -5v hd 1 1 8al he 1
1 -5x hh 1 1 -5y hp 1 1 89z hs 1 1 -62 hu 1 1 wn7 hv 1 1 -62 hz 1 1 wmi i0 1 1 -62 i1 1 1 -1x i2 2 1 -61 i4 1 1 -1z
ia 1 1 -63 il 1 1 wlx im 1 1 wlu n9 1 1 2c og 2 2 1 oh 2 2 -1 om 1 1 1 on 1 1 -1 or 3 1 3m ov 1 1 38 p2 1 1 12 p4 3
1 11 p8 1 1 1s pa 2 1 1r pc 1 1 5kz pd h 1 w pv 1 1 v pw 8 1 w q4 1 1 -12 q5 3 1 -11 q8 1 1 5kj q9 2 2 -w qa 1 1 u
qc 2 2 -w qd 1 1 1s qf 1 1 -w qg 1 1 p qh 1 1 5j9 qi 1 1 1i qj 3 2 -w qk 1 1 -lj qm 1 1 -w qo 1 1 m qp 1 1 1c qq 1
1 1 qr 3 1 -w qu 1 1 f qv 2 1 -w qx 1 1 5st qy 2 1 -w r0 1 1 -1s r1 2 1 -1r r3 1 1 8 r4 1 1 -1q r5 1 1 z r9 1 1 -1b
ra 1 1 -1i rb 1 1 -8 rc c 2 1 rd c 2 -1 s0 1 1 -2e s1 1 1 -28 s2 1 1 7 s3 1 1 -38 s4 1 1 -2k s5 1 1 -2o s7 1 1 1 s8
1 1 -1 s9 1 1 -7 sa 1 1 1 sb 1 1 -1 sd 3 1 -3m sg g 1 28 sw w 1 w ts 2 1 -w tu 1 1 4su tv 7 2 -w tw 1 1 4st ty 4 2
-w u6 1 1 4sk u8 1 1 -w u9 2 1 4si ub 7 1 -w ui 1 1 4sc uj 5 1 -w uo g 1 -28 v4 h 2 1 v5 1 1 -1 v7 1 1 4ro v9 f 2
-1 wa r 2 1 wb r 2 -1 xs 1 1 f xt 7 2 1 xu 7 2 -1 y7 1 1 -f y8 1c 2 1 y9 1c 2 -1 10x 12 1 1c 129 12 1 -1c 3a8 12 1
5ls 3bb 1 1 5ls 3bh 1 1 5ls 3bk 17 1 2bk 3ct 3 1 2bk 3vk 28 1 tzk 3xs 6 1 8 3y0 6 1 -8 5mo 1 1 -4tq 5mp 1 1 -4tp
5mq 1 1 -4tg 5mr 1 1 -4te 5ms 1 1 1 5mt 1 1 -4tf 5mu 1 1 -4t8 5mv 1 1 -4rp 5mw 1 1 r7m 5mx 1 1 1 5my 1 1 -1 5n4 17
1 -2bk 5od 3 1 -2bk 5tl 1 1 r9g 5tp 1 1 2xy 5u6 1 1 raw 5xc 23 2 1 5xd 1c 2 -1 601 1 1 1m 603 q 2 -1 61n 1 1 -1n
61q 1 1 -5vj 61s 1c 2 1 61t 1c 2 -1 64g 8 1 8 64o 8 1 -8 64w 6 1 8 654 6 1 -8 65c 8 1 8 65k 8 1 -8 65s 8 1 8 660 8
1 -8 668 6 1 8 66g 6 1 -8 66p 4 2 8 66x 4 2 -8 674 8 1 8 67c 8 1 -8 67k 2 1 22 67m 4 1 2e 67q 2 1 2s 67s 2 1 3k 67u
2 1 34 67w 2 1 3i 680 8 1 8 688 8 1 -8 68g 8 1 8 68o 8 1 -8 68w 8 1 8 694 8 1 -8 69c 2 1 8 69f 1 1 9 69k 2 1 -8 69m
2 1 -22 69o 1 1 -9 69q 1 1 -5mh 69v 1 1 9 6a0 4 1 -2e 6a4 1 1 -9 6a8 2 1 8 6ab 1 1 -5kz 6ag 2 1 -8 6ai 2 1 -2s 6ao
2 1 8 6ar 1 1 -5kj 6at 1 1 7 6aw 2 1 -8 6ay 2 1 -34 6b0 1 1 -7 6b7 1 1 9 6bc 2 1 -3k 6be 2 1 -3i 6bg 1 1 -9 6jq 1 1
-5tp 6ju 1 1 -6hr 6jv 1 1 -6ee 6k2 1 1 s 6ku 1 1 -s 6lc g 1 g 6ls g 1 -g 6mb 1 1 1 6mc 1 1 -1 792 q 1 q 79s q 1 -q
8ow 1c 1 1c 8q8 1c 1 -1c 8rk 1 1 1 8rl 1 1 -1 8rm 1 1 -8af 8rn 1 1 -2xy 8ro 1 1 -89z 8rp 1 1 -8bv 8rq 1 1 -8bs 8rr
3 2 1 8rs 3 2 -1 8rx 1 1 -8bg 8ry 1 1 -8al 8rz 1 1 -8bj 8s0 1 1 -8bi 8s2 1 1 1 8s3 1 1 -1 8s5 1 1 1 8s6 1 1 -1 8se
2 1 -8cf 8sg 1e 2 1 8sh 1e 2 -1 8vf 2 2 1 8vg 2 2 -1 8vm 1 1 1 8vn 1 1 -1 8w0 12 1 -5ls 8x3 1 1 -5ls 8x9 1 1 -5ls
wu8 n 2 1 wu9 5 2 -1 wuj 1 1 -r7n wul h 2 -1 ww0 e 2 1 ww1 e 2 -1 x0i 7 2 1 x0j 7 2 -1 x0y v 2 1 x0z v 2 -1 x2x 2 2
1 x2y 2 2 -1 x31 1 1 -r9g x32 5 2 1 x33 5 2 -1 x3f 1 1 1 x3g 1 1 -1 x3h 1 1 -wmg x3k 2 2 1 x3l 2 2 -1 x3o 1 1 1c
x3q a 2 1 x3r a 2 -1 x4a 1 1 -wn8 x4b 1 1 -wnj x4c 1 1 -wnf x4d 1 1 -wn5 x4e 1 1 -wn8 x4g 1 1 -wlu x4h 1 1 -wmi x4i
1 1 -wlx x4j 1 1 ps x4k 8 2 1 x4l 8 2 -1 x50 1 1 -1c x51 1 1 -wn7 x52 1 1 -raw x53 2 2 1 x54 2 2 -1 x57 1 1 -wo7
x58 8 2 1 x59 8 2 -1 x5o 1 1 -wu9 x6d 1 1 1 x6e 1 1 -1 xub 1 1 -ps xv4 28 1 -tzk 1dl1 1 1 1 1dl2 1 1 -1 1ee9 q 1 w
1ef5 q 1 -w 1fcw 14 1 14 1fe0 14 1 -14 1fhs 10 1 14 1fiw 10 1 -14 1fn4 j 2 13 1fn5 5 2 13 1fnh 7 2 13 1fnx 3 2 13
1fo5 1 1 13 1fo7 j 2 -13 1fo8 5 2 -13 1fok 7 2 -13 1fp0 3 2 -13 1fp8 1 1 -13 1h1c 1f 1 1s 1h34 1f 1 -1s 1h74 m 1 w
1h80 m 1 -w 1jfk w 1 w 1jgg w 1 -w 20cg w 1 w 20dc w 1 -w 20f4 p 1 r 20fv p 1 -r 2olc y 1 y 2oma y 1 -y`;
