using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;

namespace Quorate.Replication.Tests.Members;

/// <summary>Only entries whose work is bounded may be applied on a thread that reads from a peer.</summary>
public sealed class InlineApplyPolicyTests
{
    [Theory]
    [InlineData(true, "'put': { 'key': 'aw==', 'lease': 7 }")]
    [InlineData(true, "'txn': { 'compare': [{ 'key': 'aw==', 'mod_revision': 9 }], 'success': [{ 'request_put': {} }] }")]
    [InlineData(true, "'txn': { 'success': [{ 'request_delete_range': { 'key': 'aw==' } }, { 'request_range': {} }] }")]
    [InlineData(false, "'txn': { 'compare': [{ 'range_end': 'aw==' }] }")]
    [InlineData(false, "'txn': { 'failure': [{ 'request_range': { 'range_end': 'aw==' } }] }")]
    [InlineData(false, "'txn': { 'success': [{ 'request_delete_range': { 'range_end': 'aw==' } }] }")]
    [InlineData(false, "'txn': { 'success': [{ 'request_txn': {} }] }")]
    [InlineData(false, "'lease_revoke': { 'ID': 7 }")]
    [InlineData(false, "'compaction': {}")]
    public void A_request_is_quick_if_it_touches_single_keys(bool isQuick, string fields)
    {
        var request = InternalRaftRequest.Parser.ParseJson($"{{ 'header': {{ 'ID': 1 }}, {fields} }}".Replace('\'', '"'));

        Assert.Equal(isQuick, AreQuick(request.ToByteArray(), count: 1));
        Assert.False(AreQuick(request.ToByteArray()[..^1], count: 1));
    }

    [Theory]
    [InlineData(true, 16, 100)]
    [InlineData(false, 17, 100)]
    [InlineData(true, 4, 15_000)]
    [InlineData(false, 5, 15_000)]
    public void Many_or_large_entries_are_not_quick(bool areQuick, int count, int valueSize)
    {
        var request = new InternalRaftRequest { Put = new PutRequest { Value = ByteString.CopyFrom(new byte[valueSize]) } };

        Assert.Equal(areQuick, AreQuick(request.ToByteArray(), count));
    }

    private static bool AreQuick(byte[] data, int count) =>
        InlineApplyPolicy.AreQuick([.. Enumerable.Repeat(new Entry(1, 1, EntryType.Normal, data), count)]);
}
