using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

public sealed class WatchFragmentsTests
{
    [Theory]
    [InlineData(new int[0], new[] { 0 })]
    [InlineData(new[] { 1000, 1000 }, new[] { 2 })]
    [InlineData(new[] { 1024, 1024 }, new[] { 1, 1 })]
    [InlineData(new[] { 900, 900, 900, 900, 900 }, new[] { 2, 2, 1 })]
    [InlineData(new[] { 3000 }, new[] { 1 })]
    [InlineData(new[] { 3000, 1, 1, 3000 }, new[] { 1, 2, 1 })]
    public void A_watch_response_is_split_between_events_at_2_MiB(int[] kibibytes, int[] eventsPerPart)
    {
        var whole = new WatchResponse { Header = new ResponseHeader { Revision = 9 }, WatchId = 7 };
        whole.Events.AddRange(kibibytes.Select((size, index) =>
            new Event { Kv = new() { ModRevision = index + 1, Value = ByteString.CopyFrom(new byte[size * 1024]) } }));

        WatchResponse[] parts = [.. WatchFragments.Of(whole)];

        Assert.Equal(eventsPerPart, parts.Select(part => part.Events.Count));
        Assert.Equal(whole.Events, parts.SelectMany(part => part.Events));
        Assert.All(parts, (part, index) =>
            Assert.Equal((9L, 7L, index < parts.Length - 1), (part.Header.Revision, part.WatchId, part.Fragment)));
    }
}
