using Quorate.Fuzzing.Engine;
using Quorate.Raft.Messages;

namespace Quorate.Fuzzing.Targets;

/// <summary>
/// Fuzzes the decoder of raft messages. Peers send these messages in POST requests and at the start of a snapshot transfer.
/// </summary>
internal sealed class RaftTarget : Target
{
    private static readonly Entry[] s_entries =
    [
        new(1, 7, EntryType.Normal, new byte[] { 1, 2, 3 }),
        new(1, 8, EntryType.ConfChangeV2, Convert.FromHexString("08001204080310091a0101")), // adds the learner 9
        new(2, 9, EntryType.ConfChange, RaftWire.Encode(new ConfChange(5, ConfChangeType.RemoveNode, 9, default))),
    ];

    public override string Name => "raft";

    public override IEnumerable<byte[]> Samples()
    {
        yield return RaftWire.Encode(new Message
        {
            Type = MessageType.App,
            From = 1,
            To = 2,
            Term = 3,
            LogTerm = 2,
            Index = 6,
            Commit = 6,
            Entries = s_entries
        });
        yield return RaftWire.Encode(new Message
        {
            Type = MessageType.Heartbeat,
            From = 1,
            To = 2,
            Term = 3,
            Commit = 6,
            Context = new byte[] { 1, 2 }
        });
        yield return RaftWire.Encode(new Message
        {
            Type = MessageType.Snap,
            From = 1,
            To = 2,
            Term = 3,
            Snapshot = new Snapshot(new SnapshotMetadata(6, 2,
                new ConfState { Voters = [1, 2], Learners = [3], VotersOutgoing = [4], AutoLeave = true }), new byte[20]),
        });
    }

    public override string Run(byte[] input)
    {
        try
        {
            Message message = RaftWire.DecodeMessage(input);
            foreach (Entry entry in message.Entries)
            {
                _ = entry.Type switch
                {
                    EntryType.ConfChange => [RaftWire.DecodeConfChange(entry.Data)],
                    EntryType.ConfChangeV2 => RaftWire.DecodeConfChangeV2(entry.Data),
                    _ => null,
                };
            }

            // A decoded message must survive a round trip through the encoder.
            byte[] once = RaftWire.Encode(message), twice = RaftWire.Encode(RaftWire.DecodeMessage(once));
            Expect(once.AsSpan().SequenceEqual(twice), "a message changes when it is encoded and decoded again");
            return $"{message.Type} {(char)('a' + Math.Min(message.Entries.Count, 9))} {message.Snapshot is null}";
        }
        catch (FormatException error)
        {
            return error.Message;
        }
    }
}
