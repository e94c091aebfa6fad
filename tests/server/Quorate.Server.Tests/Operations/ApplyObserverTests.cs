using System.Buffers;
using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Replication.Applying;

namespace Quorate.Server.Tests.Operations;

/// <summary>Logging a failed request must not throw, because that would end the applier of every member.</summary>
public sealed class ApplyObserverTests
{
    [Theory]
    [InlineData("0a027731184d0864", """key:"w1" lease:77""")]
    [InlineData("0a0277311a02ffff", "key:\"w1\"")]
    [InlineData("0a02773113080114", "key:\"w1\"")]
    public void A_field_with_the_wrong_wire_type_is_left_out(string hex, string expected) =>
        Assert.Equal($"header:<> put:<{expected}>", LoggedTextOf(PutRequest.Parser.ParseFrom(Convert.FromHexString(hex))));

    [Fact]
    public void A_request_that_cannot_be_copied_is_only_named()
    {
        using var value = new UncopyableBytes();

        Assert.Equal("Put (not shown: full)", LoggedTextOf(new() { Value = UnsafeByteOperations.UnsafeWrap(value.Memory) }));
    }

    private static object? LoggedTextOf(PutRequest put)
    {
        object? text = null;
        var options = new MemberOptions
        {
            Name = "m1",
            DataDirectory = "/data",
            PeerUrls = [],
            ClientUrls = [],
            Log = (_, _, fields) => text = fields.Single(field => field.Key == "request").Value,
        };
        new ApplyObserver(new MemberMetrics(), options)
            .Observe(new() { Put = put }, response: null, EtcdErrors.LeaseNotFound, Stopwatch.GetTimestamp());
        return text;
    }

    private sealed class UncopyableBytes : MemoryManager<byte>
    {
        public override Memory<byte> Memory => CreateMemory(1);

        public override Span<byte> GetSpan() => throw new InsufficientMemoryException("full");

        public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

        public override void Unpin()
        {
        }

        protected override void Dispose(bool disposing)
        {
        }
    }
}
