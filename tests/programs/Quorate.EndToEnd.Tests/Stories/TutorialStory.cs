using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.CommandLines;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stories;

/// <summary>Runs the commands of docs/start/tutorial.md in one shell, on a loopback address that no other test uses.</summary>
public sealed class TutorialStory : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task The_commands_of_the_tutorial_print_what_it_shows()
    {
        string page = (await File.ReadAllTextAsync(OperatorFilesTests.InRepository("docs/start/tutorial.md")))
            .Replace("127.0.0.1", Host.Loopback().Address, StringComparison.Ordinal);
        string[] blocks = [.. DocumentTests.BlocksOf(page)];
        string script = $"""
            cd '{_folder}'
            PATH='{Path.GetDirectoryName(Programs.Etcd)}':$PATH
            exec 2>&1
            trap wait EXIT
            {string.Concat(blocks[..^1].Select((block, index) => $"{block}echo {EndOf(index)}\n"))}
            """;

        // timeout passes SIGTERM on to the members that the shell has started.
        await using var shell = RunningProgram.Start("timeout", ["300", "bash", "-c", script]);
        try
        {
            // Each block has its own time limit.
            for (int index = 0; index < blocks.Length - 1; index++)
            {
                await shell.PrintedAsync(EndOf(index));
            }

            AssertOutput(page, shell.Output);
            string console = Regex.Match(page, "<(http://.*?)>").Groups[1].Value;
            await Eventually.HoldsAsync(() => ServesPageAsync(console), () => $"no page at {console}");

            // The shell waits for all members.
            await Command.OutputAsync("bash", ["-ec", $"cd '{_folder}'\n{blocks[^1]}"]);
            await Eventually.HoldsAsync(() => shell.HasExited, () => "a member still runs after the tutorial's clean-up");
        }
        finally
        {
            foreach (string log in Directory.GetFiles(_folder, "*.log").Order())
            {
                TestContext.Current.TestOutputHelper?.WriteLine(
                    $"--- {Path.GetFileName(log)}\n{string.Join('\n', File.ReadLines(log).TakeLast(30))}");
            }

            if (!shell.HasExited)
            {
                await shell.StopAsync();
            }
        }
    }

    private static string EndOf(int block) => $"block {block} has ended";

    private static void AssertOutput(string page, string output)
    {
        string[] shown = [.. Regex.Matches(page, "(?s)```text\n(.*?)```").Select(block => Regex.Escape(block.Groups[1].Value))];
        Assert.NotEmpty(shown);
        Assert.True(Regex.IsMatch(output, string.Join(".*", shown), RegexOptions.Singleline), output);
        Assert.False(output.Contains("Error:", StringComparison.Ordinal), output);
        Assert.Matches(@"\nm4 .* voter ", output);
    }

    private static async Task<bool> ServesPageAsync(string url)
    {
        using var http = new HttpClient();
        try
        {
            return (await http.GetStringAsync(url)).Contains("<title>", StringComparison.Ordinal);
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
