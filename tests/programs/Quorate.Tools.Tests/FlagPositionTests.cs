using Quorate.CommandLine;
using Quorate.Etcdctl;
using Quorate.Etcdctl.Commands;
using Quorate.Etcdutl;

namespace Quorate.Tools.Tests;

/// <summary>Tests where flags may be placed among the words of a command (spec 07 §1).</summary>
public sealed class FlagPositionTests
{
    [Fact]
    public void Etcdctl_and_etcdutl_accept_every_global_flag_before_between_and_after_subcommand_names()
    {
        AssertGlobalFlags(CtlProgram.Table);
        AssertGlobalFlags(UtlProgram.Table);
    }

    [Theory]
    [InlineData("endpoint --cluster health", "endpoint health")]
    [InlineData("endpoint --cluster -w json status", "endpoint status")]
    [InlineData("-w table endpoint --cluster hashkv", "endpoint hashkv")]
    [InlineData("endpoint --rev 1 --cluster hashkv", "endpoint hashkv")]
    [InlineData("endpoint --cluster --endpoints a:1 s", "endpoint status")]
    [InlineData("--cluster=true endpoint health", "endpoint health")]
    [InlineData("--cluster --hex endpoint status", "endpoint status")]
    [InlineData("endpoint health --cluster", "endpoint health")]
    public void Etcdctl_endpoint_accepts_the_cluster_flag_before_or_after_its_subcommand(string line, string expected)
    {
        (CtlCommand? command, _, IReadOnlyList<string> others) = CtlProgram.Table.Find(line.Split(' '));

        Assert.Equal(expected, command?.Path);
        FlagSet flags = CtlProgram.Table.FlagsOf(command!);
        Assert.Empty(flags.Parse(others, out _));
        Assert.True(flags.Boolean("cluster"));
    }

    [Theory]
    [InlineData("u list", "user list")]
    [InlineData("ch perf", "check perf")]
    [InlineData("un", "undo")]
    public void Added_commands_do_not_take_away_the_abbreviations_of_etcd(string line, string expected) =>
        Assert.Equal(expected, CtlProgram.Table.Find(line.Split(' ')).Command?.Path);

    private static void AssertGlobalFlags<T>(CommandTable<T> table)
        where T : CommandEntry
    {
        foreach (FlagSet.Flag flag in table.GlobalFlags().All)
        {
            string value = flag.Kind == FlagSet.Kind.Duration ? "1s" : "1";
            string[] apart = flag.Kind == FlagSet.Kind.Boolean ? [$"--{flag.Name}"] : [$"--{flag.Name}", value];
            foreach (string[] given in (string[][])[apart, [$"--{flag.Name}={value}"]])
            {
                Assert.All(table.Commands, command => Assert.All(Enumerable.Range(0, command.Words.Length + 1), place =>
                {
                    (T? found, _, IReadOnlyList<string> others) =
                        table.Find([.. command.Words[..place], .. given, .. command.Words[place..]]);
                    Assert.Same(command, found);
                    Assert.Equal(given, others);
                }));
            }
        }
    }
}
