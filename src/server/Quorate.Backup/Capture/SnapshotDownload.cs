using System.Security.Cryptography;
using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;
using Quorate.Protocol;

namespace Quorate.Backup.Capture;

/// <summary>A snapshot of a member in a temporary file, whose hash and pages have been verified.</summary>
/// <param name="Begun">When the first bytes arrived. The snapshot has the state of a moment just before that.</param>
/// <param name="AuthAndMembers">The users, roles and members that the cluster reported just before the snapshot.</param>
/// <param name="AccountRows">
/// A temporary file with the rows of the snapshot's users and roles. It is null if users or roles differed between the readings
/// just before and just after the snapshot began, because the rows might then not match <c>AuthAndMembers</c>.
/// </param>
internal sealed record SnapshotDownload(ScratchFile File, SnapshotSummary Content, BackupTime Begun,
    AuthAndMembers AuthAndMembers, ScratchFile? AccountRows) : IDisposable
{
    /// <param name="known">
    /// The previous reading of users and roles, which is reused if they have not changed; null if there is none.
    /// </param>
    /// <exception cref="IOException">The disk is full or fails, or the snapshot is damaged.</exception>
    /// <exception cref="RpcException">The member was lost.</exception>
    public static async Task<SnapshotDownload> RunAsync(SourceMember source, IBackupStore store, BackupClock clock,
        AuthAndMembers? known, ProgressCallback progress, CancellationToken cancellation)
    {
        string name = $"the snapshot of {source.Endpoint}";
        AuthAndMembers before = await AuthAndMembersReader.ReadAsync(source, known, clock, cancellation).ConfigureAwait(false);
        using AsyncServerStreamingCall<SnapshotResponse> call =
            await source.OpenSnapshotAsync(cancellation).ConfigureAwait(false);
        IAsyncStreamReader<SnapshotResponse> parts = call.ResponseStream;
        if (!await parts.MoveNext(cancellation).ConfigureAwait(false))
        {
            throw new IOException($"{name} is empty");
        }

        BackupTime begun = clock.Now;
        AuthAndMembers after = await AuthAndMembersReader.ReadAsync(source, before, clock, cancellation).ConfigureAwait(false);
        long size = parts.Current.Blob.Length + (long)parts.Current.RemainingBytes;
        var file = ScratchFile.Create(store, size);
        ScratchFile? rows = null;
        try
        {
            do
            {
                file.Stream.Write(parts.Current.Blob.Span);
                progress("receiving a snapshot", file.Stream.Position, size);
            }
            while (await parts.MoveNext(cancellation).ConfigureAwait(false));

            CheckHash(file.Stream, name, progress, cancellation);
            bool isSame = AuthAndMembersText.AccountsDigest(before) == AuthAndMembersText.AccountsDigest(after);
            rows = isSame ? ScratchFile.Create(store, 0) : null;
            return new SnapshotDownload(file, SnapshotSummary.Read(file, name, rows?.Stream), begun, before, rows);
        }
        catch
        {
            file.Dispose();
            rows?.Dispose();
            throw;
        }
    }

    /// <summary>Writes the whole snapshot into the store.</summary>
    public void CopyTo(AtomicFileWriter target, ProgressCallback progress, CancellationToken cancellation) =>
        Read(File.Stream, File.Stream.Length, "saving the base snapshot", target.Write, progress, cancellation);

    public void Dispose()
    {
        File.Dispose();
        AccountRows?.Dispose();
    }

    private static void CheckHash(FileStream file, string name, ProgressCallback progress, CancellationToken cancellation)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Read(file, file.Length - SHA256.HashSizeInBytes, "checking the snapshot", hash.AppendData, progress, cancellation);
        var stored = new byte[SHA256.HashSizeInBytes];
        file.ReadExactly(stored);
        if (!hash.GetHashAndReset().AsSpan().SequenceEqual(stored))
        {
            throw new DamagedBackupException(name, "its checksum does not match");
        }
    }

    private static void Read(FileStream file, long length, string step, Action<ReadOnlySpan<byte>> take,
        ProgressCallback progress, CancellationToken cancellation)
    {
        var part = new byte[1 << 20];
        for (file.Position = 0; file.Position < length; progress(step, file.Position, length))
        {
            cancellation.ThrowIfCancellationRequested();
            Span<byte> next = part.AsSpan(0, (int)Math.Min(part.Length, length - file.Position));
            file.ReadExactly(next);
            take(next);
        }
    }
}
