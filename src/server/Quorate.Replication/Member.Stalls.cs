namespace Quorate.Server.Replication;

public sealed partial class Member
{
    /// <summary>Shorter steps are slow, not stalled; a disk in trouble often answers after a second or two.</summary>
    private const int StalledElections = 5;

    /// <summary>What does not make progress now.</summary>
    public IReadOnlyList<Stall> Stalls
    {
        get
        {
            (string Part, string Task, TimeSpan Duration)[] steps =
            [
                ("disk", _writer.Name, _writer.StepDuration),
                ("disk", _committer.Name, _committer.StepDuration),
                ("log_output", "log", Options.LogStepDuration?.Invoke() ?? TimeSpan.Zero),
                ("progress", _loop.Name, _loop.StepDuration),
                ("progress", _applier.Name, _applier.StepDuration),
            ];
            return [.. steps.Where(step => step.Duration >= StalledElections * Options.ElectionTimeout)
                .Select(step => new Stall(step.Part, step.Task, step.Duration)
                {
                    IsExpected = step.Task == _applier.Name && _applier.IsApplying,
                })];
        }
    }
}
