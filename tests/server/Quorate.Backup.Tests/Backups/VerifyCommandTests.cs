using Quorate.CommandLine;
using Quorate.Etcdutl.Commands;

namespace Quorate.Backup.Tests.Backups;

/// <summary>The exit codes of "etcdutl backup verify".</summary>
public sealed class VerifyCommandTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-backup-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task An_old_backup_has_its_own_exit_code_and_an_unexpected_series_fails_at_any_age()
    {
        await using var member = await BackedUpMember.StartAsync();
        member.Clock.Jump(DateTimeOffset.UtcNow.AddDays(-3) - member.Clock.GetUtcNow());
        await member.Client.PutAsync("precious", "1");
        await BackUpAsync(member);
        Assert.Equal((6, 0, 0), (Verify(), Verify("--max-age=0"), Verify("--max-age=4d")));

        await member.ReplaceClusterAsync();
        await BackUpAsync(member);
        Assert.Equal((1, 1), (Verify(), Verify("--max-age=0")));
    }

    private async Task BackUpAsync(BackedUpMember member)
    {
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        foreach ((string name, byte[] content) in member.Store.Files)
        {
            string path = Path.Join(_folder, name);
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            await File.WriteAllBytesAsync(path, content);
        }
    }

    private int Verify(params string[] arguments)
    {
        var flags = new FlagSet();
        BackupVerifyCommand.Flags(flags);
        try
        {
            return BackupVerifyCommand.Run(new UtlContext(flags, flags.Parse([_folder, .. arguments], out _)));
        }
        catch (CommandException error)
        {
            return error.ExitCode;
        }
    }
}
