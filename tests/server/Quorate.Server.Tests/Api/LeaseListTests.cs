using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Tests.Api;

public sealed class LeaseListTests
{
    private static readonly ResponseHeader s_header = new() { ClusterId = 1, MemberId = 2, Revision = 3, RaftTerm = 4 };

    [Theory]
    [InlineData(new long[0])]
    [InlineData(new[] { 7, 0, 127, 128, -1, long.MinValue, long.MaxValue })]
    public void A_list_has_the_encoding_of_the_generated_message(long[] ids)
    {
        LeaseLeasesResponse generated = new() { Header = s_header, Leases = { ids.Select(id => new LeaseStatus { ID = id }) } };
        byte[] expected = generated.ToByteArray();
        var list = new LeaseList(s_header, ids);
        byte[] written = new byte[list.CalculateSize()];

        list.WriteTo(written.AsSpan());

        Assert.Equal(expected, written);
        Assert.Equal(expected, list.ToByteArray());
    }

    [Fact]
    public void Encoding_a_list_allocates_nothing_per_lease()
    {
        long[] ids = [.. Enumerable.Range(1, 100_000).Select(id => (long)id)];
        byte[] written = new byte[new LeaseList(s_header, ids).CalculateSize()];
        long before = GC.GetAllocatedBytesForCurrentThread();

        new LeaseList(s_header, ids).WriteTo(written.AsSpan());

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, ids.Length);
    }
}
