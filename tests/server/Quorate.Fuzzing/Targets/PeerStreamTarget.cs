using System.Buffers;
using Quorate.Fuzzing.Engine;
using Quorate.Raft.Messages;
using Quorate.Server.Peers;

namespace Quorate.Fuzzing.Targets;

/// <summary>
/// Fuzzes the decoders of peer traffic. The first byte of the input selects what is decoded: the msgappv2 stream, the general
/// Raft message stream, or the Raft message at the start of a snapshot transfer.
/// </summary>
internal sealed class PeerStreamTarget : Target
{
    public override string Name => "stream";

    public override IEnumerable<byte[]> Samples()
    {
        var appends = new ArrayBufferWriter<byte>();
        appends.Write<byte>([0]);
        var codec = new AppendStreamCodec();
        AppendStreamCodec.WriteHeartbeat(appends);
        for (ulong index = 0; index < 3; index++)
        {
            codec.Write(appends, new Message
            {
                Type = MessageType.App,
                From = 1,
                To = 2,
                Term = 3,
                LogTerm = 3,
                Index = index,
                Entries = [new Entry(3, index + 1, EntryType.Normal, new byte[] { 1, 2 })],
            });
        }

        yield return appends.WrittenSpan.ToArray();
        var messages = new ArrayBufferWriter<byte>();
        messages.Write<byte>([1]);
        MessageStreamCodec.WriteHeartbeat(messages);
        MessageStreamCodec.Write(messages, new Message { Type = MessageType.HeartbeatResp, From = 1, To = 2, Term = 3 });
        yield return messages.WrittenSpan.ToArray();
        byte[] snapshot = RaftWire.Encode(new Message
        {
            Type = MessageType.Snap,
            From = 1,
            To = 2,
            Snapshot = new Snapshot(new SnapshotMetadata(6, 2, ConfState.Empty), default)
        });
        yield return [2, 0, 0, 0, 0, 0, 0, 0, (byte)snapshot.Length, .. snapshot, 1, 2, 3];
    }

    public override string Run(byte[] input)
    {
        if (input.Length == 0)
        {
            return "";
        }

        if (input[0] % 3 == 2)
        {
            return ReadSnapshot(new MemoryStream(input, 1, input.Length - 1));
        }

        var bytes = new ReadOnlySequence<byte>(input, 1, input.Length - 1);
        var appends = new AppendStreamCodec();
        int count = 0;
        try
        {
            while (input[0] % 3 == 0 ? appends.TryRead(ref bytes, 1, 2, out _) : MessageStreamCodec.TryRead(ref bytes, out _))
            {
                Expect(++count <= input.Length, "frames without bytes");
            }

            return $"{(char)('a' + Math.Min(count, 20))} {bytes.IsEmpty}";
        }
        catch (FormatException error)
        {
            return $"{(char)('a' + Math.Min(count, 20))} {error.Message}";
        }
    }

    private static string ReadSnapshot(MemoryStream body)
    {
        try
        {
            // Waiting for the task does not block, because the whole request body is in memory.
            Message message = SnapshotHandler.ReadSnapshotMessageAsync(body, CancellationToken.None).GetAwaiter().GetResult();
            return $"{message.Type} {message.Snapshot is null} {body.Position == body.Length}";
        }
        catch (Exception error) when (error is FormatException or EndOfStreamException)
        {
            return error.Message;
        }
    }
}
