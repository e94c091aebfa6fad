using Quorate.Raft.Messages;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Tests.Loop;

public sealed class InboxTests
{
    private readonly Inbox _inbox = new() { MaxEntryBytes = () => 1000 };

    [Theory]
    [InlineData(MessageType.App, 8, false)]
    [InlineData(MessageType.Prop, 8, false)]
    [InlineData(MessageType.App, 0, true)]
    [InlineData(MessageType.ReadIndex, 8, true)]
    internal void Only_writes_are_dropped_while_the_waiting_entries_exceed_their_limit(MessageType type, int bytes, bool passes)
    {
        Assert.True(Receive(MessageType.App, 5000));
        Assert.Equal(passes, Receive(type, bytes));

        Assert.Equal(5000, _inbox.TryDequeueMessage()!.Entries.Sum(entry => entry.Data.Length));

        Assert.True(Receive(type, bytes));
    }

    private bool Receive(MessageType type, int bytes) =>
        _inbox.Receive(new Message { Type = type, Entries = [new Entry(0, 0, EntryType.Normal, new byte[bytes])] });
}
