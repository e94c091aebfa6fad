using System.Buffers.Binary;
using Google.Protobuf;
using Quorate.Auth;
using Quorate.Replication.Context;
using Quorate.Storage.Files;

namespace Quorate.Replication.Applying;

/// <summary>Carries the simple tokens over a clean restart, because some clients do not recover from a forgotten one.</summary>
/// <remarks>
/// The file counts only at the log index and auth revision at which it was written. Whatever revokes a token later is therefore
/// still to be applied. The time between stop and start counts as time without use. The file is not synced: without it, or if it
/// is damaged, clients log in again. It reveals nothing new, because the log entry of each login has the token too.
/// </remarks>
internal sealed class SimpleTokenFile(MemberOptions options, ReplicatedState stores, MemberLogger log)
{
    private const int MaxTokens = 20_000;
    private const int MaxBytes = 4 << 20;

    private readonly string _path = options.Record.Tokens.Path;

    private string State => $"{stores.Cluster.View.ClusterId:x} {stores.Backend.ConsistentIndex:x} {stores.Auth.Revision:x}";

    private long Now => options.Time.GetUtcNow().UtcTicks;

    /// <summary>Must be called after the last commit of the database.</summary>
    public void Store() => log.TryStore("failed to store the simple tokens; clients will log in again", () =>
    {
        if (stores.Auth.SimpleTokens?.List(MaxTokens) is not [_, ..] tokens)
        {
            options.Record.Tokens.Delete();
            return;
        }

        using var content = new MemoryStream();
        using (var output = new CodedOutputStream(content, leaveOpen: true))
        {
            output.WriteString(State);
            foreach ((string user, string token, TimeSpan unused) in tokens.TakeWhile(_ => output.Position < MaxBytes / 2))
            {
                output.WriteBytes(ForeignText.Encode(user));
                output.WriteBytes(ForeignText.Encode(token));
                output.WriteInt64(Now - unused.Ticks);
            }

            output.Flush();
            output.WriteFixed32(Crc32C.Update(0, content.ToArray()));
        }

        using IFile file = options.Files.Open(_path, OpenMode.Create);
        file.SetLength(0);
        file.Write(0, content.ToArray());
    });

    /// <summary>Must be called before any entry is applied. The file stays, in case this start is abandoned.</summary>
    public void Load() => log.TryStore("failed to load the simple tokens; clients will log in again", () =>
    {
        if (!options.Files.FileExists(_path))
        {
            return;
        }

        using var input = new CodedInputStream(ReadIfIntact());
        var tokens = new Stack<(string User, string Token, TimeSpan Unused)>();
        for (bool isCurrent = !input.IsAtEnd && input.ReadString() == State; isCurrent && !input.IsAtEnd;)
        {
            string user = ForeignText.Decode(input.ReadBytes().Span), token = ForeignText.Decode(input.ReadBytes().Span);

            // A last use in the future shows that the clock was set back, so the token's age is unknown.
            if (Now - input.ReadInt64() is >= 0 and long unused)
            {
                tokens.Push((user, token, TimeSpan.FromTicks(unused)));
            }
        }

        // Tokens are evicted in the order in which they were added, so the least recently used come first.
        foreach ((string user, string token, TimeSpan unused) in tokens)
        {
            stores.Auth.SimpleTokens?.Add(user, token, unused);
        }
    });

    private byte[] ReadIfIntact()
    {
        using IFile file = options.Files.Open(_path, OpenMode.Read);
        byte[] all = new byte[Math.Min(file.Length, MaxBytes)];
        int end = file.Read(0, all) - sizeof(uint);
        return end > 0 && Crc32C.Update(0, all.AsSpan(0, end)) == BinaryPrimitives.ReadUInt32LittleEndian(all.AsSpan(end))
            ? all[..end] : [];
    }
}
