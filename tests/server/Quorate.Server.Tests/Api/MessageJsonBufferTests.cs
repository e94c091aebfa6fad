using System.Buffers;
using System.Text;
using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Server.Api.Gateway;

namespace Quorate.Server.Tests.Api;

public sealed class MessageJsonBufferTests
{
    [Theory]
    [InlineData(1, false)]
    [InlineData(50_000, false)]
    [InlineData(50_000, true)]
    public void A_list_is_converted_in_a_small_buffer_unless_its_length_is_needed(int count, bool isWhole)
    {
        IEnumerable<int> ids = Enumerable.Range(1, count);
        var list = new LeaseLeasesResponse { Header = new(), Leases = { ids.Select(id => new LeaseStatus { ID = id }) } };
        string expected = $$"""{"header":{},"leases":[{{string.Join(',', ids.Select(id => $$"""{"ID":"{{id}}"}"""))}}]}""";
        var output = new ArrayBufferWriter<byte>();

        using var json = new MessageJsonBuffer(list.ToByteArray(), LeaseLeasesResponse.Descriptor, isWhole);
        int length = json.Length;
        while (json.WritePiece(output))
        {
        }

        Assert.Equal(expected, Encoding.UTF8.GetString(output.WrittenSpan));
        Assert.True(isWhole ? length == expected.Length : json.Capacity <= 64 * 1024);
    }
}
