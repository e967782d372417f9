//go:build !purego

#include "go_asm.h"
#include "textflag.h"

// AHEAD is the distance in bytes at which the loop requests memory. A request for an address outside the block is harmless: a prefetch
// never faults.
#define AHEAD 1024

// ADD8 adds 8 bytes of each lane to the state of that lane (AX, BX, CX). The CPU executes the three instructions at the same time.
#define ADD8(at) \
	CRC32Q (at)(SI), AX                   \
	CRC32Q (at+const_laneBytes)(SI), BX   \
	CRC32Q (at+2*const_laneBytes)(SI), CX

// func laneStates(start uint32, block *[blockBytes]byte) (a, b, c uint32)
TEXT ·laneStates(SB), NOSPLIT, $0-28
	MOVL start+0(FP), AX
	XORL BX, BX
	XORL CX, CX
	MOVQ block+8(FP), SI
	LEAQ const_laneBytes(SI), DI // end of the first lane

line: // one cache line of each lane
	PREFETCHT0 (AHEAD)(SI)
	PREFETCHT0 (AHEAD+const_laneBytes)(SI)
	PREFETCHT0 (AHEAD+2*const_laneBytes)(SI)
	ADD8(0)
	ADD8(8)
	ADD8(16)
	ADD8(24)
	ADD8(32)
	ADD8(40)
	ADD8(48)
	ADD8(56)
	ADDQ $64, SI
	CMPQ SI, DI
	JB   line

	MOVL AX, a+16(FP)
	MOVL BX, b+20(FP)
	MOVL CX, c+24(FP)
	RET
