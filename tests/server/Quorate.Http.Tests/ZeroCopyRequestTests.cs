using System.Runtime.InteropServices;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Wire;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>The value of a request may refer to the buffer in which it has arrived, but only if that is never reused.</summary>
public sealed class ZeroCopyRequestTests : CallTestBase
{
    private const int LargestPooled = 256 * 1024;

    /// <summary>The bytes of gRPC's prefix, and of the value's tag and length.</summary>
    private const int Overhead = 5 + 1 + 3;

    [Theory]
    [InlineData(70_000, false)]
    [InlineData(LargestPooled, false)]
    [InlineData(LargestPooled + 1, true)]
    [InlineData(2 * LargestPooled, true)]
    public async Task A_value_stays_intact_when_later_requests_and_other_users_of_the_pool_overwrite_their_buffers(int frameSize,
        bool isReferenced)
    {
        var method = new KeepingMethod(Service);
        await BeginAsync(only: method);
        int size = frameSize - Overhead;
        byte[][] values = [.. Enumerable.Range(1, 3).Select(fill => Enumerable.Repeat((byte)fill, size).ToArray())];

        for (uint stream = 1; stream < 2 * values.Length; stream += 2)
        {
            await OpenAsync(stream, Put);
            await SendBodyAsync(stream, Message(new PutRequest { Value = ByteString.CopyFrom(values[stream / 2]) }));
            Assert.Contains(StatusOk, await TrailersAsync(stream));
            Array.Clear(WeakArrayPool.Rent(frameSize));
        }

        Assert.Equal(values, method.Values.Select(value => value.ToByteArray()));
        Assert.All(method.Values, value => Assert.Equal(isReferenced ? frameSize : value.Length, ArrayOf(value).Length));
    }

    private static byte[] ArrayOf(ByteString value) =>
        MemoryMarshal.TryGetArray(value.Memory, out ArraySegment<byte> segment) ? segment.Array! : [];

    private sealed class KeepingMethod(CallObserver observer)
        : UnaryMethod<PutRequest>(Put, PutRequest.Parser.ParseFrom, observer, ZeroCopyRequestParser.ParseCall<PutRequest>)
    {
        public List<ByteString> Values { get; } = [];

        protected override async Task RunAsync(PutRequest request, GrpcCall call)
        {
            Values.Add(request.Value);
            await UnaryResponseSender.SendAsync(call, new PutResponse(), Observer);
            call.End(Status.DefaultSuccess);
        }
    }
}
