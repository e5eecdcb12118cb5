package calendar

import "time"

// abbreviationZones has the abbreviations whose offset has changed over the years, each with the
// zone whose history it follows.
var abbreviationZones = map[string]string{
	"arst": "America/Argentina/Buenos_Aires", "art": "America/Argentina/Buenos_Aires",
	"pyt":   "America/Asuncion",
	"vet":   "America/Caracas",
	"gyt":   "America/Guyana",
	"clt":   "America/Santiago",
	"davt":  "Antarctica/Davis",
	"mawt":  "Antarctica/Mawson",
	"anast": "Asia/Anadyr", "anat": "Asia/Anadyr",
	"tmt":  "Asia/Ashgabat",
	"azst": "Asia/Baku", "azt": "Asia/Baku",
	"kgt":   "Asia/Bishkek",
	"lkt":   "Asia/Colombo",
	"irkst": "Asia/Irkutsk", "irkt": "Asia/Irkutsk",
	"petst": "Asia/Kamchatka", "pett": "Asia/Kamchatka",
	"krast": "Asia/Krasnoyarsk", "krat": "Asia/Krasnoyarsk",
	"magst": "Asia/Magadan", "magt": "Asia/Magadan",
	"novst": "Asia/Novosibirsk", "novt": "Asia/Novosibirsk",
	"omsst": "Asia/Omsk", "omst": "Asia/Omsk",
	"sgt":  "Asia/Singapore",
	"gest": "Asia/Tbilisi", "get": "Asia/Tbilisi",
	"ulat":  "Asia/Ulaanbaatar",
	"vlast": "Asia/Vladivostok", "vlat": "Asia/Vladivostok",
	"yakst": "Asia/Yakutsk", "yakt": "Asia/Yakutsk",
	"yekt": "Asia/Yekaterinburg",
	"amst": "Asia/Yerevan",
	"fkst": "Atlantic/Stanley", "fkt": "Atlantic/Stanley",
	"lhdt":  "Australia/Lord_Howe",
	"msk":   "Europe/Moscow",
	"volt":  "Europe/Volgograd",
	"iot":   "Indian/Chagos",
	"easst": "Pacific/Easter", "east": "Pacific/Easter",
	"tkt":  "Pacific/Fakaofo",
	"lint": "Pacific/Kiritimati",
	"kost": "Pacific/Kosrae",
	"nut":  "Pacific/Niue",
	"ckt":  "Pacific/Rarotonga",
}

// ChangingAbbreviation is a time zone abbreviation whose offset depends on the date.
type ChangingAbbreviation struct {
	Zone *time.Location // the zone whose history it follows
	name string
}

// FindChangingAbbreviation looks up a lower-case abbreviation. It returns false for one that has
// always had the offset in Abbreviations.
func FindChangingAbbreviation(name string) (ChangingAbbreviation, bool) {
	zoneName, ok := abbreviationZones[name]
	if !ok {
		return ChangingAbbreviation{}, false
	}
	zone, err := LoadZone(zoneName)
	return ChangingAbbreviation{Zone: zone, name: name}, err == nil
}

// moscow is the only one of these abbreviations that the zone database itself uses. It always
// means standard time. The others mean whichever offset their zone has at the time.
const moscow = "msk"

// OffsetAt returns the seconds east of UTC that the abbreviation means at an instant.
func (a ChangingAbbreviation) OffsetAt(ts int64) int {
	offset, inUse := OffsetAt(ts, a.Zone)
	if a.name == moscow && inUse != "MSK" {
		return Abbreviations[moscow]
	}
	return offset
}

// OffsetAtLocal returns the seconds east of UTC that the abbreviation means after a wall-clock time.
func (a ChangingAbbreviation) OffsetAtLocal(local int64) int {
	ts, _ := ToUTC(local, a.Zone)
	if a.name == moscow {
		return a.OffsetAt(ts)
	}
	return int((local - ts) / UsecPerSec)
}
