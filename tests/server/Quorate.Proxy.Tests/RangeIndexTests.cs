using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

public sealed class RangeIndexTests
{
    [Fact]
    public void The_candidates_for_a_key_include_every_range_that_contains_it_and_none_that_was_removed()
    {
        var random = new Random(1);
        ByteString Next(int shortest) => ByteString.CopyFrom(random.GetItems<byte>([0, 1, 2, 255], random.Next(shortest, 4)));
        (ByteString Key, ByteString End)[] ranges = [.. Enumerable.Range(0, 600).Select(_ => Next(1)).Select(key =>
            (key, random.Next(3) == 0 ? ByteString.CopyFrom(KeyRanges.EndOfPrefix(key.Span)) : Next(0)))];
        var index = new RangeIndex<int>();
        Assert.All(ranges, (range, number) => index.Add(range.Key, range.End, number));
        Assert.All(ranges[300..], (range, number) => index.Remove(range.Key, range.End, 300 + number));

        Assert.All(Enumerable.Range(0, 300).Select(_ => Next(1)), key => Assert.Equal(
            Enumerable.Range(0, 300).Where(number => Contains(number, key)),
            index.FindCandidates(key).Where(number => Contains(number, key)).Order()));

        bool Contains(int number, ByteString key) =>
            KeyRanges.Overlap(ranges[number].Key, ranges[number].End, key, ByteString.Empty);
    }

    [Fact]
    public void Other_keys_and_folders_are_no_candidates()
    {
        var index = new RangeIndex<string>();
        foreach (string[] range in (string[][])[["/a/", "/a0"], ["/b/", "/b0"], ["/a/1", ""], ["/a/2", ""]])
        {
            index.Add(ByteString.CopyFromUtf8(range[0]), ByteString.CopyFromUtf8(range[1]), range[0]);
        }

        Assert.Equal(["/a/", "/a/1"], index.FindCandidates(ByteString.CopyFromUtf8("/a/1")).Order());
    }
}
