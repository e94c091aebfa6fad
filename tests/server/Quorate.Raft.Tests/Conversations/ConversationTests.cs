namespace Quorate.Raft.Tests.Conversations;

/// <summary>
/// Runs the scenarios of spec 08 §19, which are scripts of commands with their expected output. To update the scripts after a
/// change to Raft, set QUORATE_CONVERSATIONS to a directory. The actual transcripts are written there; review every difference.
/// </summary>
public sealed class ConversationTests
{
    public static TheoryData<string> Scripts =>
    [
        .. typeof(ConversationTests).Assembly.GetManifestResourceNames()
            .Where(name => name.EndsWith(".txt", StringComparison.Ordinal)).Order(),
    ];

    [Theory]
    [MemberData(nameof(Scripts))]
    public void Each_scripted_Raft_scenario_produces_its_expected_output(string name)
    {
        using Stream stream = typeof(ConversationTests).Assembly.GetManifestResourceStream(name)!;
        using var reader = new StreamReader(stream);
        string script = reader.ReadToEnd().ReplaceLineEndings("\n");
        string transcript = Conversation.Run(script).ReplaceLineEndings("\n");
        if (Environment.GetEnvironmentVariable("QUORATE_CONVERSATIONS") is { } directory)
        {
            string file = name[(name.IndexOf("Conversations.", StringComparison.Ordinal) + "Conversations.".Length)..];
            File.WriteAllText(Path.Combine(directory, file), transcript);
        }

        Assert.Equal(script, transcript);
    }
}
