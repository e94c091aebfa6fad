using System.Text.Json;
using System.Text.RegularExpressions;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Finds a message in a member's log, and runs the commands in its "remedy" field as an operator would.</summary>
public static partial class Remedies
{
    /// <summary>
    /// Waits until the member logs a message that contains the given text, and returns the fields of that log line.
    /// </summary>
    public static Task<IReadOnlyDictionary<string, string>> LineAsync(this ClusterMember member, string message) =>
        member.LineAsync(fields => fields["msg"].Contains(message, StringComparison.Ordinal), message);

    /// <summary>Waits until the member logs a line whose fields fit, and returns them.</summary>
    /// <param name="message">Describes the line if the wait fails.</param>
    public static async Task<IReadOnlyDictionary<string, string>> LineAsync(this ClusterMember member,
        Func<IReadOnlyDictionary<string, string>, bool> fits, string message)
    {
        Dictionary<string, string>? found = null;
        await Eventually.HoldsAsync(() =>
            {
                found = member.Program!.Output.Split('\n').Where(line => line.StartsWith('{')).Select(Fields)
                    .FirstOrDefault(fields => fits(fields));
                return Task.FromResult(found is not null);
            },
            () => $"{member.Name} does not log \"{message}\":\n{member.Program!.Output}");
        return found!;
    }

    /// <summary>Waits until a member exits with code 1, and returns the fields of its last fatal log line.</summary>
    public static async Task<IReadOnlyDictionary<string, string>> FailureAsync(this ClusterMember member)
    {
        Assert.Equal(1, await member.Program!.ExitAsync());
        return Fields(member.Program.Output.Split('\n')
            .Last(line => line.Contains("\"level\":\"fatal\"", StringComparison.Ordinal)));
    }

    /// <summary>
    /// Runs the etcdctl commands that the "remedy" field of a log line recommends. Returns the output of the last command.
    /// </summary>
    public static async Task<string> FollowAsync(this Ctl ctl, string remedy)
    {
        string[][] commands =
            [.. Quoted(remedy).Select(text => text.Split(' ')).Where(words => words is ["etcdctl", _, _, _, ..])];
        Assert.NotEmpty(commands);
        string output = "";
        foreach (string[] words in commands)
        {
            // Retry, because a cluster rejects membership changes for five seconds after a member has connected.
            output = await ctl.UntilAsync(_ => true, words[1..]);
        }

        return output;
    }

    /// <summary>Starts a member on an empty directory with the settings that <c>member add</c> has printed.</summary>
    public static void Join(this ClusterMember member, string printed)
    {
        member.Wipe();
        member.Start(InitialCluster().Match(printed).Groups[1].Value, "existing");
    }

    public static void Wipe(this ClusterMember member)
    {
        if (Directory.Exists(member.DataDirectory))
        {
            Directory.Delete(member.DataDirectory, recursive: true);
        }
    }

    /// <summary>The parts of a text between backticks.</summary>
    public static IEnumerable<string> Quoted(string text) => text.Split('`').Where((_, index) => index % 2 == 1);

    private static Dictionary<string, string> Fields(string line)
    {
        using var document = JsonDocument.Parse(line);
        return document.RootElement.EnumerateObject().DistinctBy(field => field.Name)
            .ToDictionary(field => field.Name, field => field.Value.ToString());
    }

    [GeneratedRegex("ETCD_INITIAL_CLUSTER=\"(.*)\"")]
    private static partial Regex InitialCluster();
}
