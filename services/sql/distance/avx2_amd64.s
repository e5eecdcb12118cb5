#include "go_asm.h"
#include "textflag.h"

// These masks for VPSHUFB reverse the bytes of each 32-bit and of each 16-bit element.
DATA swap32<>+0(SB)/8, $0x0405060700010203
DATA swap32<>+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL swap32<>(SB), RODATA|NOPTR, $16
DATA swap16<>+0(SB)/8, $0x0607040502030001
DATA swap16<>+8(SB)/8, $0x0e0f0c0d0a0b0809
GLOBL swap16<>(SB), RODATA|NOPTR, $16

// LOAD_SINGLES and LOAD_HALVES read eight big-endian elements at p into Y4, and advance p.
#define LOAD_SINGLES(p) \
	VMOVDQU (p), Y4     \
	VPSHUFB Y14, Y4, Y4 \
	ADDQ    $32, p

#define LOAD_HALVES(p) \
	VMOVDQU   (p), X4     \
	VPSHUFB   X14, X4, X4 \
	VCVTPH2PS X4, Y4      \
	ADDQ      $16, p

// WIDEN converts Y4 to two registers of doubles.
#define WIDEN(low, high) \
	VEXTRACTF128 $1, Y4, X5 \
	VCVTPS2PD    X4, low    \
	VCVTPS2PD    X5, high

// These macros replace x with its measure with y. Y13 has all bits set but the signs.
#define PRODUCT_PD(x, y) VMULPD y, x, x
#define SQUARED_PD(x, y) VSUBPD y, x, x; VMULPD x, x, x
#define ABSOLUTE_PD(x, y) VSUBPD y, x, x; VANDPD Y13, x, x
#define PRODUCT_PS(x, y) VMULPS y, x, x
#define SQUARED_PS(x, y) VSUBPS y, x, x; VMULPS x, x, x
#define ABSOLUTE_PS(x, y) VSUBPS y, x, x; VANDPS Y13, x, x

// SUM_LOOP adds the measure of CX blocks at SI and DI to Y0 and Y1, and stores these at DX.
#define SUM_LOOP(label, LOAD, MEASURE) \
label:                  \
	LOAD(SI)            \
	WIDEN(Y6, Y7)       \
	LOAD(DI)            \
	WIDEN(Y8, Y9)       \
	MEASURE(Y6, Y8)     \
	MEASURE(Y7, Y9)     \
	VADDPD  Y6, Y0, Y0  \
	VADDPD  Y7, Y1, Y1  \
	DECQ    CX          \
	JNZ     label       \
	VMOVUPD Y0, (DX)    \
	VMOVUPD Y1, 32(DX)  \
	VZEROUPPER          \
	RET

// SUM runs the loop for the measure in AX.
#define SUM(LOAD) \
	VXORPD   Y0, Y0, Y0                     \
	VXORPD   Y1, Y1, Y1                     \
	VPCMPEQQ Y13, Y13, Y13                  \
	VPSRLQ   $1, Y13, Y13                   \
	CMPB     AX, $const_SquaredDifference   \
	JEQ      squared                        \
	JHI      absolute                       \
	SUM_LOOP(product, LOAD, PRODUCT_PD)     \
	SUM_LOOP(squared, LOAD, SQUARED_PD)     \
	SUM_LOOP(absolute, LOAD, ABSOLUTE_PD)

// OPEN_TABLE loads the table at AX: its chunks into R8, the record size into R9, the shift into CX,
// and the mask for a row's position in its chunk into R10.
#define OPEN_TABLE \
	MOVQ Table_chunks(AX), R8 \
	MOVQ Table_size(AX), R9   \
	MOVQ Table_shift(AX), CX  \
	MOVQ $1, R10              \
	SHLQ CX, R10              \
	DECQ R10

// FIND_RECORD sets DI to the address of record number BX in the list of rows at R11. It overwrites AX.
#define FIND_RECORD \
	MOVL  (R11)(BX*4), AX \
	MOVQ  AX, DI          \
	SHRQ  CX, AX          \
	ANDQ  R10, DI         \
	LEAQ  (AX)(AX*2), AX  \
	IMULQ R9, DI          \
	ADDQ  (R8)(AX*8), DI

// PREFETCH_RECORDS requests the first three cache lines of all R12 records, so that their cache
// misses overlap. It leaves BX at 0.
#define PREFETCH_RECORDS \
	XORQ       BX, BX   \
prefetch:               \
	FIND_RECORD         \
	PREFETCHT0 (DI)     \
	PREFETCHT0 64(DI)   \
	PREFETCHT0 128(DI)  \
	INCQ       BX       \
	CMPQ       BX, R12  \
	JLT        prefetch \
	XORQ       BX, BX

// FLOAT_LOOP compares the query at SI with each record, and stores the sums at DX.
#define FLOAT_LOOP(record, block, MEASURE) \
record:                          \
	FIND_RECORD                  \
	VXORPS       Y0, Y0, Y0      \
	XORQ         AX, AX          \
block:                           \
	VMOVUPS      (SI)(AX*1), Y1  \
	VMOVUPS      (DI)(AX*1), Y2  \
	MEASURE(Y1, Y2)              \
	VADDPS       Y1, Y0, Y0      \
	ADDQ         $32, AX         \
	CMPQ         AX, R9          \
	JLT          block           \
	VEXTRACTF128 $1, Y0, X1      \
	VADDPS       X1, X0, X0      \
	VHADDPS      X0, X0, X0      \
	VHADDPS      X0, X0, X0      \
	VMOVSS       X0, (DX)(BX*4)  \
	INCQ         BX              \
	CMPQ         BX, R12         \
	JLT          record          \
	VZEROUPPER                   \
	RET

// func sumSingles(m Measure, a, b *byte, blocks int, sums *[lanes]float64)
TEXT ·sumSingles(SB), NOSPLIT, $0-40
	MOVBLZX        m+0(FP), AX
	MOVQ           a+8(FP), SI
	MOVQ           b+16(FP), DI
	MOVQ           blocks+24(FP), CX
	MOVQ           sums+32(FP), DX
	VBROADCASTI128 swap32<>(SB), Y14
	SUM(LOAD_SINGLES)

// func sumHalves(m Measure, a, b *byte, blocks int, sums *[lanes]float64)
TEXT ·sumHalves(SB), NOSPLIT, $0-40
	MOVBLZX        m+0(FP), AX
	MOVQ           a+8(FP), SI
	MOVQ           b+16(FP), DI
	MOVQ           blocks+24(FP), CX
	MOVQ           sums+32(FP), DX
	VBROADCASTI128 swap16<>(SB), Y14
	SUM(LOAD_HALVES)

// func compareFloat32(m Measure, t *Table, query *byte, rows []uint32, out *float32)
TEXT ·compareFloat32(SB), NOSPLIT, $0-56
	MOVQ     t+8(FP), AX
	MOVQ     query+16(FP), SI
	MOVQ     rows_base+24(FP), R11
	MOVQ     rows_len+32(FP), R12
	MOVQ     out+48(FP), DX
	OPEN_TABLE
	PREFETCH_RECORDS
	VPCMPEQD Y13, Y13, Y13
	VPSRLD   $1, Y13, Y13
	MOVBLZX  m+0(FP), AX
	CMPB     AX, $const_SquaredDifference
	JEQ      squared
	JHI      absolute
	FLOAT_LOOP(product, productBlock, PRODUCT_PS)
	FLOAT_LOOP(squared, squaredBlock, SQUARED_PS)
	FLOAT_LOOP(absolute, absoluteBlock, ABSOLUTE_PS)

// func compareInt8(t *Table, query *byte, rows []uint32, out *float32)
TEXT ·compareInt8(SB), NOSPLIT, $0-48
	MOVQ     t+0(FP), AX
	MOVQ     query+8(FP), SI
	MOVQ     rows_base+16(FP), R11
	MOVQ     rows_len+24(FP), R12
	MOVQ     out+40(FP), DX
	OPEN_TABLE
	PREFETCH_RECORDS
	LEAQ     -const_Int8Trailer(R9), R13 // the offset of the trailer
	VMOVSS   (SI)(R13*1), X10            // the query's scale
	VMOVSS   4(SI)(R13*1), X11           // the query's bias
	VPCMPEQW Y13, Y13, Y13
	VPSRLW   $15, Y13, Y13               // a 1 in every 16-bit element

record:
	FIND_RECORD
	VPXOR Y0, Y0, Y0
	XORQ  AX, AX

	// VPMADDUBSW needs one unsigned operand, so the query's signs move to the record's elements. Its
	// sums of two products cannot saturate, because no element is -128.
block:
	VMOVDQU    (SI)(AX*1), Y1
	VMOVDQU    (DI)(AX*1), Y2
	VPSIGNB    Y1, Y2, Y2
	VPABSB     Y1, Y1
	VPMADDUBSW Y2, Y1, Y1
	VPMADDWD   Y13, Y1, Y1
	VPADDD     Y1, Y0, Y0
	ADDQ       $32, AX
	CMPQ       AX, R13
	JLT        block

	VEXTRACTI128 $1, Y0, X1
	VPADDD       X1, X0, X0
	VPSHUFD      $0x4e, X0, X1
	VPADDD       X1, X0, X0
	VPSHUFD      $0xb1, X0, X1
	VPADDD       X1, X0, X0
	VCVTDQ2PS    X0, X0
	VMULSS       (DI)(R13*1), X10, X1
	VADDSS       4(DI)(R13*1), X11, X2
	VMULSS       X1, X0, X0
	VSUBSS       X0, X2, X0
	VMOVSS       X0, (DX)(BX*4)
	INCQ         BX
	CMPQ         BX, R12
	JLT          record
	VZEROUPPER
	RET
