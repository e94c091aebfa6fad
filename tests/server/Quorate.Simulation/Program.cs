using System.Globalization;
using Quorate.Simulation.Bugs;
using Quorate.Simulation.Reporting;
using Quorate.Simulation.Runs;

const string Usage = """
    usage:
      --seeds N [--first-seed S]       a batch of seeds; without a first seed it is drawn, and printed
      --minutes M [--first-seed S]     as many seeds as there is time for
      --seed S [--only F,F] [--for SECONDS] [--trace] [--picture FILE.svg] [--twice]
                                       one seed, with some of its faults only, with a line for each event, as a picture
      --calls [--minutes M] [--first-seed S]
                                       lets each call of a member's file system fail once, in each way; with M as many as there is time for
      --call NUMBER,FAILURE [--trace]  one of these
      --bugs all|NAME,NAME [--seeds N] plants bugs, and tells after how many seeds each was found
      --bug NAME with any of the first  plants one bug
    """;

var words = new Queue<string>(args);
var options = new RunOptions(0);
int seeds = 0, first = Random.Shared.Next(1, 1_000_000_000);
double minutes = 0;
bool isTwice = false, isEveryCall = false;
string? picture = null, bugs = null, bug = null, hunted = null;
int Number() => int.Parse(words.Dequeue(), CultureInfo.InvariantCulture);
while (words.TryDequeue(out string? word))
{
    switch (word)
    {
        case "--seeds" when words.Count > 0:
            seeds = Number();
            break;
        case "--minutes" when words.Count > 0:
            minutes = double.Parse(words.Dequeue(), CultureInfo.InvariantCulture);
            break;
        case "--first-seed" when words.Count > 0:
            first = Number();
            break;
        case "--seed" when words.Count > 0:
            options = options with { Seed = Number() };
            break;
        case "--only" when words.Count > 0:
            options = options with
            {
                Only = words.Dequeue() is var faults && faults == "none" ? new HashSet<int>()
                    : faults.Split(',').Select(int.Parse).ToHashSet(),
            };
            break;
        case "--for" when words.Count > 0:
            options = options with { Seconds = Number() };
            break;
        case "--trace":
            options = options with { Lines = Console.Out };
            break;
        case "--picture" when words.Count > 0:
            picture = words.Dequeue();
            break;
        case "--twice":
            isTwice = true;
            break;
        case "--calls":
            isEveryCall = true;
            break;
        case "--call" when words.Count > 0:
            options = options with { Seed = 1, Failing = FailingCall.Parse(words.Dequeue()) };
            break;
        case "--bugs" when words.Count > 0:
            bugs = words.Dequeue();
            break;
        case "--hunt" when words.Count > 0:
            hunted = words.Dequeue();
            break;
        case "--bug" when words.Count > 0:
            bug = words.Dequeue();
            break;
        default:
            Console.Error.WriteLine(Usage);
            return 2;
    }
}

if (bugs is not null)
{
    var hunt = new BugHunt(seeds == 0 ? 1000 : seeds, args.Contains("--first-seed") ? first : 1);
    return await hunt.RunAsync(bugs == "all" ? [] : bugs.Split(',')) ? 0 : 1;
}

if (hunted is not null)
{
    return BugTrap.Run(hunted.Split(',').Select(Enum.Parse<Bug>), seeds, first);
}

Plant(bug is null ? Bug.None : Enum.Parse<Bug>(bug, ignoreCase: true));
if (options.Seed != 0)
{
    return Replay.Run(options, picture, isTwice);
}

if (isEveryCall)
{
    return new EveryCall(first, minutes > 0 ? TimeSpan.FromMinutes(minutes) : TimeSpan.MaxValue).Run() == 0 ? 0 : 1;
}

var batch = new Batch(first, seeds > 0 ? seeds : minutes > 0 ? int.MaxValue : 20, minutes > 0 ? TimeSpan.FromMinutes(minutes)
    : TimeSpan.MaxValue);
return batch.Run() == 0 ? 0 : 1;
